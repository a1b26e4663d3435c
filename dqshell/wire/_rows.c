/* The rows of a ROWS response, as tuples or as text: what rows.py and the renderers do in Python, some ten times faster.

   This module is optional. rows.py imports it where it was built; the Python code is the reference, and tests compare
   the two. Wherever a row is malformed or a value needs special care, the functions here leave the work to Python:

     decode(body, at, columns)        a list of tuples; None for a malformed body
     write(body, at, columns, form)   the text of all rows; None for a malformed body, and for text that is not UTF-8
     encode(rows, size)               a body without names, as a server would send it, with the next tuples from an iterator
                                      until it has `size` bytes; None if there are no more. Texts are given as bytearrays

   `body` is that of the response, whose last word is the end marker; `at` is where the first row begins. A row is a header
   with 4 bits of type for each column, padded to whole words, and then its values (see values.py).

   `form` is a tuple: (format, ends, between, null, separator, special)
     format      one of the names in FORMATS. With ' before it, write() returns None if a text may be a formula
     ends        bytes before the first cell, between it and the next, ..., after the last: one more than there are columns
     between     bytes between two rows
     null        bytes for a NULL
     separator   csv: the ASCII code of the separator, which has to be quoted
     special     makes the text of a blob; for list and csv, only if it is not plain text itself, and None for \x and hex
                 digits. insert: that of a text with line ends, or of a REAL that is not short */

#define PY_SSIZE_T_CLEAN
#define Py_LIMITED_API 0x030a0000
#include <Python.h>

#include <endian.h>
#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { INTEGER = 1, FLOAT, TEXT, BLOB, NIL, UNIXTIME = 9, ISO8601, BOOLEAN };
enum format { LIST, CSV, TSV, JSON, JSONL, INSERT, FORMATS };

static const char *const FORMAT_NAMES[FORMATS] = {"list", "csv", "tsv", "json", "jsonl", "insert"};

/* A value as it is on the wire. */
typedef struct {
    int type;
    uint64_t word;    /* of an integer or a float */
    const char *data; /* of a text or a blob */
    Py_ssize_t size;
} value;

static uint64_t word_at(const char *at)
{
    uint64_t word;
    memcpy(&word, at, sizeof word);
    return le64toh(word);
}

static double as_double(uint64_t word)
{
    double number;
    memcpy(&number, &word, sizeof number);
    return number;
}

/* Read the value of this type at `*at`, and move on behind its padding. Returns 0 if it reaches beyond `end`. */
static inline int read_value(const char **at, const char *end, int type, value *found)
{
    Py_ssize_t left = end - *at;
    if (left < 8)
        return 0;
    found->type = type;
    switch (type) {
    case ISO8601:
        found->type = TEXT; /* fall through */
    case TEXT: {
        const char *nul = memchr(*at, 0, (size_t)left);
        if (!nul)
            return 0;
        found->data = *at;
        found->size = nul - *at;
        *at += (found->size + 8) & ~(Py_ssize_t)7;
        return 1;
    }
    case BLOB: {
        uint64_t size = word_at(*at);
        if (size > (uint64_t)(left - 8))
            return 0;
        found->data = *at + 8;
        found->size = (Py_ssize_t)size;
        *at += 8 + ((found->size + 7) & ~(Py_ssize_t)7);
        return *at <= end;
    }
    case UNIXTIME:
    case BOOLEAN:
        found->type = INTEGER; /* fall through */
    case INTEGER:
    case FLOAT:
        found->word = word_at(*at); /* fall through */
    case NIL:
        *at += 8;
        return 1;
    default:
        return 0;
    }
}

/* The rows of a body, one cell after another. */
typedef struct {
    const char *at, *end, *header;
    Py_ssize_t columns, width;
} rows;

/* Returns 0 if the arguments make no sense. */
static int open_rows(rows *all, PyObject *body, Py_ssize_t at, Py_ssize_t columns)
{
    char *data;
    Py_ssize_t size;
    if (PyBytes_AsStringAndSize(body, &data, &size) < 0)
        return 0;
    if (columns < 1 || at < 0 || at > size - 8 || size % 8 || at % 8) {
        PyErr_SetString(PyExc_ValueError, "there are no rows");
        return 0;
    }
    all->at = data + at;
    all->end = data + size - 8;
    all->columns = columns;
    all->width = (columns + 15) / 16 * 8;
    return 1;
}

/* Whether there is another row; its header is read. -1: it is cut off. */
static int next_row(rows *all)
{
    if (all->at == all->end)
        return 0;
    if (all->end - all->at < all->width)
        return -1;
    all->header = all->at;
    all->at += all->width;
    return 1;
}

static int next_value(rows *all, Py_ssize_t column, value *found)
{
    int type = (unsigned char)all->header[column / 2] >> (column % 2 * 4) & 15;
    return read_value(&all->at, all->end, type, found);
}

static PyObject *object_of(const value *found)
{
    switch (found->type) {
    case INTEGER:
        return PyLong_FromLongLong((long long)found->word);
    case FLOAT:
        return PyFloat_FromDouble(as_double(found->word));
    case TEXT:
        return PyUnicode_DecodeUTF8(found->data, found->size, "surrogateescape");
    case BLOB:
        return PyBytes_FromStringAndSize(found->data, found->size);
    default:
        Py_INCREF(Py_None);
        return Py_None;
    }
}

static PyObject *decode(PyObject *module, PyObject *arguments)
{
    PyObject *body;
    Py_ssize_t at, columns;
    rows all;
    (void)module;
    if (!PyArg_ParseTuple(arguments, "Snn", &body, &at, &columns) || !open_rows(&all, body, at, columns))
        return NULL;
    PyObject *page = PyList_New(0);
    int more;
    while (page && (more = next_row(&all))) {
        PyObject *row = more < 0 ? NULL : PyTuple_New(columns);
        for (Py_ssize_t column = 0; row && column < columns; column++) {
            value found;
            PyObject *cell = next_value(&all, column, &found) ? object_of(&found) : NULL;
            if (!cell || PyTuple_SetItem(row, column, cell) < 0)
                Py_CLEAR(row);
        }
        if (!row || PyList_Append(page, row) < 0)
            Py_CLEAR(page);
        Py_XDECREF(row);
    }
    if (page || PyErr_Occurred())
        return page;
    Py_RETURN_NONE;
}

/* Text that grows. `broken`: there is no memory for more. */
typedef struct {
    char *data;
    size_t size, room;
    int broken;
} text;

/* Room for `more` bytes, or NULL. */
static char *room_for(text *out, size_t more)
{
    if (out->room - out->size < more) {
        size_t room = out->room * 2 + more;
        char *data = out->broken ? NULL : PyMem_Realloc(out->data, room);
        if (!data) {
            out->broken = 1;
            return NULL;
        }
        out->data = data;
        out->room = room;
    }
    return out->data + out->size;
}

static inline void put(text *out, const char *data, size_t size)
{
    char *to = room_for(out, size);
    if (to) {
        memcpy(to, data, size);
        out->size += size;
    }
}

static void put_digits(text *out, uint64_t number, int at_least)
{
    char digits[20];
    int first = sizeof digits;
    do
        digits[--first] = (char)('0' + number % 10);
    while ((number /= 10) || (int)sizeof digits - first < at_least);
    put(out, digits + first, sizeof digits - (size_t)first);
}

static void put_integer(text *out, int64_t number)
{
    if (number < 0)
        put(out, "-", 1);
    put_digits(out, number < 0 ? -(uint64_t)number : (uint64_t)number, 1);
}

/* Write x if it is a number of at most 15 digits and `most` decimal places that needs no exponent. Each of these is
   another double, so there is one way to write it. */
static int put_short_real(text *out, double x, int most)
{
    double size = fabs(x), power = 1.0;
    uint64_t tens = 1;
    if (!(size >= 1e-4 && size < 1e15))
        return 0;
    for (int places = 0; places <= most && size * power < 1e15; places++) {
        uint64_t number = (uint64_t)(size * power + 0.5);
        if ((double)number / power == size) {
            if (x < 0)
                put(out, "-", 1);
            put_digits(out, number / tens, 1);
            put(out, ".", 1);
            put_digits(out, number % tens, places);
            return 1;
        }
        power *= 10.0; /* exact up to 1e22, and 1e19 is enough */
        tens *= 10;
    }
    return 0;
}

/* Write x with as many digits as it takes to read it back, as render/values.py does. */
static void put_real(text *out, double x)
{
    if (x != x) {
        put(out, "null", 4);
    } else if (isinf(x)) {
        put(out, x < 0 ? "-1e999" : "1e999", x < 0 ? 6 : 5);
    } else if (!put_short_real(out, x, 19)) {
        char *digits = PyOS_double_to_string(x, 'r', 0, Py_DTSF_ADD_DOT_0, NULL);
        if (!digits) {
            out->broken = 1;
            return;
        }
        size_t before = strcspn(digits, "e");
        put(out, digits, before);
        if (digits[before] && !memchr(digits, '.', before))
            put(out, ".0", 2);
        put(out, digits + before, strlen(digits + before));
        PyMem_Free(digits);
    }
}

/* Whether a blob is text that needs no further look. */
static int is_plain(const char *data, Py_ssize_t size)
{
    for (Py_ssize_t i = 0; i < size; i++)
        if ((signed char)data[i] <= 0 || data[i] == '\\')
            return 0;
    return 1;
}

static void put_hex(text *out, const char *data, Py_ssize_t size)
{
    static const char DIGITS[] = "0123456789abcdef";
    char *to = room_for(out, (size_t)size * 2);
    if (!to)
        return;
    for (Py_ssize_t i = 0; i < size; i++) {
        *to++ = DIGITS[(unsigned char)data[i] >> 4];
        *to++ = DIGITS[(unsigned char)data[i] & 15];
    }
    out->size += (size_t)size * 2;
}

/* Write data between two quotes, and each quote in it twice. */
static void put_quoted(text *out, const char *data, Py_ssize_t size, char quote)
{
    put(out, &quote, 1);
    for (const char *next; (next = memchr(data, quote, (size_t)size)); data = next + 1) {
        put(out, data, (size_t)(next - data) + 1);
        put(out, &quote, 1);
        size -= next - data + 1;
    }
    put(out, data, (size_t)size);
    put(out, &quote, 1);
}

static void put_csv(text *out, const char *data, Py_ssize_t size, int separator)
{
    int plain = size > 0 && !(size == 2 && data[0] == '\\' && data[1] == 'N'); /* which means NULL to others */
    for (Py_ssize_t i = 0; plain && i < size; i++) {
        char byte = data[i];
        plain = byte > ' ' && byte < 0x7f && byte != '"' && byte != '\'' && byte != separator;
    }
    if (plain)
        put(out, data, (size_t)size);
    else
        put_quoted(out, data, size, '"');
}

/* Write data with escapes for backslashes and control characters; in JSON, for quotes, too. */
static void put_escaped(text *out, const char *data, Py_ssize_t size, int is_json)
{
    const char *end = data + size, *done = data;
    for (const char *at = data; at < end; at++) {
        const char *escape = NULL;
        char number[] = "\\u0000";
        switch (*at) {
        case '\\': escape = "\\\\"; break;
        case '\n': escape = "\\n"; break;
        case '\r': escape = "\\r"; break;
        case '\t': escape = "\\t"; break;
        default:
            if (!is_json || (unsigned char)*at >= ' ') {
                if (is_json && *at == '"')
                    escape = "\\\"";
                break;
            }
            if (*at == '\b')
                escape = "\\b";
            else if (*at == '\f')
                escape = "\\f";
            else {
                number[4] = (char)('0' + (*at >> 4));
                number[5] = "0123456789abcdef"[*at & 15];
                escape = number;
            }
        }
        if (escape) {
            put(out, done, (size_t)(at - done));
            put(out, escape, strlen(escape));
            done = at + 1;
        }
    }
    put(out, done, (size_t)(end - done));
}

/* Write what `special` makes of a value. Returns 0 with an exception set if that fails. */
static int put_special(text *out, PyObject *special, const value *found)
{
    PyObject *object = object_of(found), *made = NULL, *bytes = NULL;
    char *data;
    Py_ssize_t size;
    if (object)
        made = PyObject_CallFunctionObjArgs(special, object, NULL);
    if (made)
        bytes = PyUnicode_AsEncodedString(made, "utf-8", "surrogateescape");
    int is_there = bytes && PyBytes_AsStringAndSize(bytes, &data, &size) == 0;
    if (is_there)
        put(out, data, (size_t)size);
    Py_XDECREF(object);
    Py_XDECREF(made);
    Py_XDECREF(bytes);
    return is_there;
}

typedef struct {
    char *data;
    Py_ssize_t size;
} piece;

/* What write() is given as `form`. */
typedef struct {
    enum format format;
    piece *ends;
    PyObject *special;
    const char *between, *null;
    Py_ssize_t between_size, null_size;
    int separator, marks;
} form;

/* Most ends are one separator, or empty. */
static inline void put_end(text *out, piece end)
{
    if (end.size == 1)
        put(out, end.data, 1);
    else if (end.size)
        put(out, end.data, (size_t)end.size);
}

/* Whether a value is a text that render/formulas.py may mark. The last five bytes begin Unicode's blanks and wide signs. */
static int may_be_formula(const value *found)
{
    if (found->type != TEXT || !found->size)
        return 0;
    return (unsigned char)found->data[0] <= ' ' || strchr("=+-@'\"\xc2\xe1\xe2\xe3\xef", found->data[0]);
}

static int put_value(text *out, const form *how, const value *found)
{
    enum format format = how->format;
    const char *data = found->data;
    Py_ssize_t size = found->size;
    switch (found->type) {
    case INTEGER:
        put_integer(out, (int64_t)found->word);
        return 1;
    case FLOAT:
        if (format == INSERT) {
            double x = as_double(found->word);
            return (fabs(x) < 1e12 && put_short_real(out, x, 3)) || put_special(out, how->special, found);
        }
        put_real(out, as_double(found->word));
        return 1;
    case BLOB:
        if (format == JSON || format == JSONL)
            return put_special(out, how->special, found);
        if (format == INSERT) {
            put(out, "X'", 2);
            put_hex(out, data, size);
            put(out, "'", 1);
            return 1;
        }
        if (format == TSV || how->special == Py_None) {
            put(out, "\\\\x" + (format != TSV), format == TSV ? 3 : 2); /* tsv has escapes of its own */
            put_hex(out, data, size);
            return 1;
        }
        if (!is_plain(data, size))
            return put_special(out, how->special, found);
        /* fall through */
    case TEXT:
        switch (format) {
        case CSV:
            put_csv(out, data, size, how->separator);
            return 1;
        case TSV:
            put_escaped(out, data, size, 0);
            return 1;
        case JSON:
        case JSONL:
            put(out, "\"", 1);
            put_escaped(out, data, size, 1);
            put(out, "\"", 1);
            return 1;
        case INSERT:
            if (memchr(data, '\n', (size_t)size) || memchr(data, '\r', (size_t)size))
                return put_special(out, how->special, found);
            put_quoted(out, data, size, '\'');
            return 1;
        default:
            put(out, data, (size_t)size);
            return 1;
        }
    default:
        put(out, how->null, (size_t)how->null_size);
        return 1;
    }
}

/* The bytes in a tuple, or NULL with an exception set. */
static piece *pieces_of(PyObject *tuple)
{
    Py_ssize_t count = PyTuple_Size(tuple);
    piece *all = PyMem_Calloc((size_t)count, sizeof *all);
    if (!all) {
        PyErr_NoMemory();
        return NULL;
    }
    for (Py_ssize_t i = 0; i < count; i++) {
        if (PyBytes_AsStringAndSize(PyTuple_GetItem(tuple, i), &all[i].data, &all[i].size) < 0) {
            PyMem_Free(all);
            return NULL;
        }
    }
    return all;
}

/* Returns 0 with an exception set if `arguments` is not a form for so many columns. Otherwise the caller frees its `ends`. */
static int read_form(PyObject *arguments, Py_ssize_t columns, form *how)
{
    const char *name;
    PyObject *ends;
    int format = 0;
    if (!PyArg_ParseTuple(arguments, "sO!y#y#iO", &name, &PyTuple_Type, &ends, &how->between, &how->between_size,
                          &how->null, &how->null_size, &how->separator, &how->special))
        return 0;
    how->marks = name[0] == '\'';
    while (format < FORMATS && strcmp(name + how->marks, FORMAT_NAMES[format]))
        format++;
    how->format = (enum format)format;
    if (format < FORMATS && PyTuple_Size(ends) == columns + 1) {
        how->ends = pieces_of(ends);
        return how->ends != NULL;
    }
    PyErr_SetString(PyExc_ValueError, "there is no such format, or its ends do not fit the columns");
    return 0;
}

static PyObject *write_rows(PyObject *module, PyObject *arguments)
{
    PyObject *body, *shape;
    Py_ssize_t at, columns;
    rows all;
    form how;
    (void)module;
    if (!PyArg_ParseTuple(arguments, "SnnO!", &body, &at, &columns, &PyTuple_Type, &shape) ||
        !open_rows(&all, body, at, columns) || !read_form(shape, columns, &how))
        return NULL;
    text out = {NULL, 0, 0, 0};
    room_for(&out, (size_t)(all.end - all.at) + 64);
    int more, is_sound = 1;
    for (int first = 1; is_sound && (more = next_row(&all)); first = 0) {
        is_sound = more > 0;
        if (!first)
            put(&out, how.between, (size_t)how.between_size);
        for (Py_ssize_t column = 0; is_sound && column < columns; column++) {
            value found;
            put_end(&out, how.ends[column]);
            is_sound = next_value(&all, column, &found) && !(how.marks && may_be_formula(&found)) &&
                       put_value(&out, &how, &found);
        }
        put_end(&out, how.ends[columns]);
    }
    PyMem_Free(how.ends);
    PyObject *made = NULL;
    if (out.broken && !PyErr_Occurred())
        PyErr_NoMemory();
    else if (is_sound && !PyErr_Occurred())
        made = PyUnicode_DecodeUTF8(out.data, (Py_ssize_t)out.size, "strict");
    PyMem_Free(out.data);
    if (PyErr_Occurred() && PyErr_ExceptionMatches(PyExc_UnicodeDecodeError))
        PyErr_Clear();
    if (made || PyErr_Occurred())
        return made;
    Py_RETURN_NONE;
}

static void put_word(text *out, uint64_t word)
{
    word = htole64(word);
    put(out, (const char *)&word, sizeof word);
}

/* Write data, and zeros up to `padded` bytes, which are at most 8 more. */
static void put_padded(text *out, const char *data, size_t size, size_t padded)
{
    put(out, data, size);
    put_word(out, 0);
    if (!out->broken)
        out->size -= size + 8 - padded;
}

/* Write a value as it is on the wire. Returns its type, or 0 with an exception set. */
static int put_encoded(text *out, PyObject *cell)
{
    if (PyLong_CheckExact(cell)) {
        long long number = PyLong_AsLongLong(cell);
        put_word(out, (uint64_t)number);
        return number == -1 && PyErr_Occurred() ? 0 : INTEGER;
    }
    if (PyByteArray_CheckExact(cell)) {
        const char *data = PyByteArray_AsString(cell);
        size_t size = strnlen(data, (size_t)PyByteArray_Size(cell));
        put_padded(out, data, size, (size + 8) & ~(size_t)7);
        return TEXT;
    }
    if (PyFloat_CheckExact(cell)) {
        double number = PyFloat_AsDouble(cell);
        uint64_t word;
        memcpy(&word, &number, sizeof word);
        put_word(out, word);
        return FLOAT;
    }
    if (cell == Py_None) {
        put_word(out, 0);
        return NIL;
    }
    char *data;
    Py_ssize_t size;
    if (PyBytes_AsStringAndSize(cell, &data, &size) < 0)
        return 0;
    put_word(out, (uint64_t)size);
    put_padded(out, data, (size_t)size, ((size_t)size + 7) & ~(size_t)7);
    return BLOB;
}

/* Returns 0 if an exception is set, or `out` is broken. */
static int put_encoded_row(text *out, PyObject *row)
{
    Py_ssize_t columns = PyTuple_Size(row);
    size_t header = out->size;
    for (Py_ssize_t column = 0; column < columns; column += 16)
        put_word(out, 0);
    for (Py_ssize_t column = 0; column < columns; column++) {
        int type = put_encoded(out, PyTuple_GetItem(row, column));
        if (!type || out->broken)
            return 0;
        out->data[header + (size_t)column / 2] |= (char)(type << (column % 2 * 4));
    }
    return columns >= 0;
}

static PyObject *encode(PyObject *module, PyObject *arguments)
{
    PyObject *source, *iterator, *row, *body = NULL;
    Py_ssize_t size;
    (void)module;
    if (!PyArg_ParseTuple(arguments, "On", &source, &size) || !(iterator = PyObject_GetIter(source)))
        return NULL;
    text out = {NULL, 0, 0, 0};
    int is_sound = 1;
    while (is_sound && out.size < (size_t)size && (row = PyIter_Next(iterator))) {
        is_sound = put_encoded_row(&out, row);
        Py_DECREF(row);
    }
    Py_DECREF(iterator);
    put_word(&out, 0); /* in place of the end marker */
    if (out.broken && !PyErr_Occurred())
        PyErr_NoMemory();
    if (!PyErr_Occurred())
        body = out.size > 8 ? PyBytes_FromStringAndSize(out.data, (Py_ssize_t)out.size) : Py_NewRef(Py_None);
    PyMem_Free(out.data);
    return body;
}

static PyMethodDef methods[] = {
    {"encode", encode, METH_VARARGS, "Make a body of tuples."},
    {"decode", decode, METH_VARARGS, "Make tuples of the rows in a body."},
    {"write", write_rows, METH_VARARGS, "Make text of the rows in a body."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT, "_rows", "The rows of a ROWS response, as tuples or as text.", 0, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC PyInit__rows(void)
{
    return PyModule_Create(&definition);
}
