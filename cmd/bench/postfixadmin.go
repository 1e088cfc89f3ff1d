package main

// The scenario postfixadmin shows what a default migration does for the most common panel. Four of its tables become sources, and the
// three for alias domains get fallback copies. The lookups in all of them go to the server, unless no_confirmation keeps the sources off it.

import "maps"

// postfixadminRows adds to the panelSchema what postfixadmin stores twice: an alias domain is also a domain, and each mailbox has an alias
// to itself.
const postfixadminRows = `USE mail;
INSERT INTO domain (name) SELECT name FROM alias_domain;
INSERT INTO alias (address, target) SELECT address, address FROM mailbox`

// postfixadminQueries returns the queries of that panel's manual, for the panelSchema.
func postfixadminQueries() map[string]string {
	queries := panelQueries() // Those for alias domains have the same form already.
	maps.Copy(queries, map[string]string{
		"domains":    "SELECT name FROM domain WHERE name = '%s' AND active = 1",
		"transports": "SELECT transport FROM domain WHERE name = '%s' AND active = 1",
		"mailboxes":  "SELECT address FROM mailbox WHERE address = '%s' AND active = 1",
		"aliases":    "SELECT target FROM alias WHERE address = '%s' AND active = 1",
	})
	return queries
}

func postfixadminSite(b *bench) {
	b.compareSQLSite(func(panel *panelDatabase) {
		panel.queries = postfixadminQueries()
		b.execSQL(panel.socket, postfixadminRows)
	})
}
