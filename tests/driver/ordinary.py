"""Thirty statements of an ordinary application, and their small database."""

SCHEMA = """
CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE, boss REFERENCES users, tags, visits, updated_at);
CREATE TABLE posts (id INTEGER PRIMARY KEY, user INTEGER REFERENCES users ON DELETE CASCADE, title, score);
CREATE TABLE comments (id INTEGER PRIMARY KEY, post INTEGER REFERENCES posts ON DELETE CASCADE, body);
CREATE TABLE audit (what, at);
CREATE TABLE settings (key TEXT PRIMARY KEY, value) WITHOUT ROWID;
CREATE VIRTUAL TABLE notes USING fts5(body);
CREATE INDEX posts_of_user ON posts (user);
CREATE VIEW busiest AS SELECT name, count(posts.id) AS posts FROM users LEFT JOIN posts ON user = users.id GROUP BY 1;
INSERT INTO users (id, name, boss, tags) VALUES (1, 'ann', NULL, '["a"]'), (2, 'bob', 1, '[]'), (3, 'eve', 2, '[1, 2]');
WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 300)
    INSERT INTO posts SELECT n, 1 + n % 3, 'post ' || n, n % 7 FROM c;
INSERT INTO comments SELECT id, id, 'comment' FROM posts;
INSERT INTO notes VALUES ('hello world');
CREATE TRIGGER stamp AFTER UPDATE ON users BEGIN UPDATE users SET updated_at = datetime() WHERE id = new.id; END;
CREATE TRIGGER logged AFTER INSERT ON comments BEGIN INSERT INTO audit VALUES (new.id, datetime()); END;
"""

RECURSIVE = "WITH RECURSIVE up(id) AS (SELECT 3 UNION SELECT boss FROM users JOIN up USING (id)) SELECT * FROM up"

STATEMENTS = [
    "SELECT * FROM users WHERE id = 2",
    "SELECT count(*) FROM posts",
    "SELECT * FROM posts WHERE title LIKE '%7%' ORDER BY score DESC LIMIT 10",
    "SELECT name, title FROM users JOIN posts ON user = users.id WHERE score = 3",
    "SELECT name, count(*) FROM users u JOIN posts p ON user = u.id JOIN comments c ON post = p.id GROUP BY 1",
    "SELECT * FROM busiest",
    "SELECT name, (SELECT max(score) FROM posts WHERE user = users.id) FROM users",
    "SELECT id FROM posts WHERE NOT EXISTS (SELECT 1 FROM comments WHERE post = posts.id)",
    "SELECT name FROM users UNION SELECT title FROM posts ORDER BY 1",
    "SELECT id, rank() OVER (PARTITION BY user ORDER BY score) FROM posts",
    "WITH best AS (SELECT * FROM posts WHERE score > 5) SELECT count(*) FROM best JOIN users ON user = users.id",
    "SELECT name, value FROM users, json_each(tags)",
    "SELECT * FROM notes WHERE notes MATCH 'hello'",
    "SELECT m.name, c.name FROM sqlite_master m, pragma_table_info(m.name) c WHERE m.type = 'table'",
    "PRAGMA integrity_check",
    RECURSIVE,
    "INSERT INTO posts (user, title) VALUES (1, 'new')",
    "INSERT INTO comments (post, body) VALUES (1, 'a'), (2, 'b')",
    "INSERT INTO audit SELECT id, datetime() FROM users",
    "INSERT OR REPLACE INTO settings VALUES ('theme', 'dark')",
    "INSERT INTO users (name) VALUES ('ann') ON CONFLICT (name) DO UPDATE SET visits = visits + 1",
    "INSERT INTO notes VALUES ('another note')",
    "UPDATE users SET visits = visits + 1 WHERE id = 1",
    "UPDATE posts SET score = score + 1",
    "UPDATE users SET visits = (SELECT count(*) FROM posts WHERE user = users.id)",
    "DELETE FROM posts WHERE id = 300",
    "DELETE FROM users WHERE name = 'nobody'",
    "CREATE INDEX IF NOT EXISTS by_score ON posts (score)",
    "CREATE TABLE IF NOT EXISTS copy AS SELECT * FROM users",
    "DROP TABLE IF EXISTS settings",
]
