// Package csvtable reads and writes the entries of a table as CSV.
//
// # Reading
//
// The reader accepts what Excel, LibreOffice and PowerShell write: UTF-8, UTF-16 with a byte order mark, or a named encoding,
// any line ends, and commas, semicolons or tabs between fields that may be quoted as in RFC 4180. It skips "sep=" and "#TYPE"
// lines, comments, empty rows, rows without an address, a title and a header row, and reports each of them.
//
// The columns are key, value, note and expires, in that order unless the header names them. In a file with one column, every
// value is "OK". The reader infers this layout from the start of the file. Where two layouts are plausible it does not guess,
// but returns a *dict.FormatError with the Options that settle the question.
//
// The report names every column that is not read. If such a column has addresses or dates in any row, an inferred layout is refused
// too, because the table would lack keys, recipients or expiries.
//
// Cells are trimmed and normalized to NFC. Addresses lose Exchange's "SMTP:" prefix. A row has a key for each address in its key
// columns, and its value columns are joined into one list.
//
// # Writing
//
// No cell that Write produces is a formula to a spreadsheet, and Read returns exactly the rows that were written. This takes two
// escapes, which Read undoes:
//
//	'@example.com         an apostrophe before a cell that starts with = + - or @
//	postraft:"Two\nlines" a Go string literal, for any cell that Read would otherwise change or refuse
package csvtable
