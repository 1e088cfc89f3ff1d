// Package adoptedfile follows the original files of migrated tables, such as /etc/postfix/virtual. Postfix no longer reads them, but
// people keep editing them. The agent reports such an edit (Tracker), and "postraft adopt" merges it into the raft table. Both call Decide.
//
// The package uses these terms:
//
//	text             the entries of the file that people edit, such as /etc/postfix/virtual
//	database         the file that postmap(1) builds from the text, such as virtual.db; without a text, it takes the place of one
//	table            the raft table that has replaced both
//	imported         the saved entries that the table has got from this relay; at the migration, those of the database
//	seen             the saved entries of the text, as of the migration or the last merge
//	old difference   a key on which imported and seen disagree, for example because postmap was forgotten before the migration
//	stat             the size and the modification time of a file, which reveal a change without reading the file
package adoptedfile
