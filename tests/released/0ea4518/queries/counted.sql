SELECT 'ü' || count(*) FROM t;
