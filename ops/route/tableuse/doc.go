// Package tableuse says where main.cf and master.cf use a lookup table.
//
// A use is one table in one parameter. This line has two, and Postfix treats the first as check_sender_access:
//
//	smtpd_sender_restrictions = hash:/etc/postfix/senders, check_client_access cidr:/etc/postfix/clients
//
// A [Parser] finds the tables in the value of one parameter, and [Uses] those of a whole configuration. The trace of a message, the
// migration and the access rules all get their answer here. A table of passwords that this package overlooks may be shown to people who
// must not read it, so a word counts as a table even if a mistake keeps Postfix from opening it.
//
// All values must have been expanded. The package opens no file, and its cost is linear in the size of its input.
package tableuse
