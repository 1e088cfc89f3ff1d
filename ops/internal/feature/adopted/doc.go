// Package adopted keeps checking a relay after "postraft adopt" has migrated it.
//
// The migration edits files that other tools own. If a template restores the old main.cf, Postfix reads frozen files. If somebody
// edits such a file out of habit, Postfix ignores the edit. Either way valid mail is rejected, and nobody gets an error.
//
//   - A Record, stored beside main.cf, says what a Postfix instance should look like. Compare returns the differences.
//   - An Edit is what somebody has changed in an original file. It can be applied to a table that has changed too.
//   - A host that was never migrated has neither, so it is compared with the other relays (peers.go).
//   - The Monitor makes these comparisons in the agent, and tells all nodes.
//
// The package only reports. Package adopt removes the differences.
package adopted
