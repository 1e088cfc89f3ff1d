// Package adopt moves the tables of a Postfix instance to raft tables, and verifies that the answers stay the same.
//
//   - ReadInstance gets main.cf and master.cf from postconf(1).
//   - NewPlan finds every table that Postfix uses. It decides which ones can become raft tables, and gives the reason for
//     the others.
//   - Plan.Load reads the content of the tables: from the source text if the database agrees with it, otherwise from the
//     database with postmap -s.
//   - Plan.Compare compares them with the existing raft tables, and Plan.Import creates the raft tables.
//   - Plan.Verify looks up keys in the Postfix table and in the raft table: all keys, keys that were derived independently
//     of postraft's reading, keys in another case, and keys that are in neither table.
//   - Plan.RecordFiles lets the agent warn when a migrated file changes later.
//   - Plan.Steps lists the commands that change the configuration of Postfix, and those that change it back.
//   - Relay.Apply makes these changes itself, while Postfix is running. It also sets up mirrors.
//
// A repeated migration is a repair: it plans from the record that the earlier ones have left beside main.cf; see baseline.go.
//
// The way back is NewLeave, Plan.CompareFiles, Plan.Export, Plan.Verify and Plan.LeaveSteps.
//
// A table stays as it is, with a reason, if the package is not sure about it. Examples are a parameter value that it
// cannot expand like postconf(1), a database that it cannot open, and a pattern table in which Postfix and postraft
// reject different lines.
package adopt
