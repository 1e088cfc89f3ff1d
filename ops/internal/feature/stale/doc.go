// Package stale groups the packages that defer an unknown recipient while a table may lack recent changes. Postfix's search for a
// recipient ends with the key @domain, so only the miss of that last lookup gets RETRY.
//
//	stalerule   derives from main.cf and master.cf which table gets the last lookup of each address class
//	staleness   says for each miss whether a table may be stale, why, and since when
//	forecast    confirms the rule with the tracer, for status and adopt
//
// Package dict/stale recognizes the last lookup among the misses.
package stale
