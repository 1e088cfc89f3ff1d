// Package adoptedfile follows the original files of migrated tables, such as /etc/postfix/virtual, which Postfix no longer reads. A
// Tracker notices an Edit of one, and that can be merged into a table that has changed too. The Store keeps the earlier versions.
package adoptedfile
