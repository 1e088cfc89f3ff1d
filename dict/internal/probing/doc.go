// Package probing fills a fallback copy by looking up keys on a server, and keeps it current.
//
// A Prober works in rounds, each of which takes a bounded time:
//
//  1. It reads the rows of the columns that the query names, and finds the addresses, domains and bare names in them (rows.go).
//  2. If a row has changed, it derives the probes again: the names, templates for all other keys, and the pairs of a local part and a
//     domain that belong together (probes.go, pairs.go).
//  3. It looks up the probes that are new or that a changed row concerns, and then those with the oldest answers (prober.go).
//  4. It compares the copy with the server for keys that are not probes: variations of known keys, and keys for which a relay has seen
//     another answer. A difference makes the copy incomplete (verify.go).
//
// Package copytable describes the result.
package probing
