// Package adopt migrates the tables of a Postfix instance to raft tables, and back, and verifies that the answers stay the same.
//
// A first migration, a repair and the way back share one model, whose steps are the internal packages:
//
//	observe   reads the present state: main.cf, master.cf, the agent, and the record of earlier migrations
//	plan      decides what becomes of each table, and derives the wanted configuration
//	diff      turns the difference between the two into edits, which a preview shows
//	apply     carries those edits out while mail flows
//
// Four more deal with the content of the tables: load reads it, importer copies it into the cluster, exporter writes it back to the
// files, and verify compares the answers. This package only connects them.
//
// A caller gets a Plan from a Relay, copies the tables with the methods of the Plan, and passes the Steps to Relay.Apply. Without a
// Relay, NewPlan and NewLeave give plans for a migration by hand.
//
// A table stays as it is, with a reason, wherever the package is not sure. Examples are a value that it cannot expand as postconf(1)
// does, a database that it cannot open, and a pattern table in which Postfix and postraft reject different lines.
package adopt
