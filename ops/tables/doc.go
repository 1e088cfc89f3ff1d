// Package tables implements the operations on the replicated tables of a cluster. Package cluster
// replicates commands without knowing their purpose; this package builds the commands. All
// operations work on every node.
//
// # Reading
//
// The methods of Node read the local replica: lookups, pages, searches, histories and watches.
//
// # Writing
//
// Every change is an Operation, and Node.Execute is the only function that carries one out:
//
//	validate ─> plan against the current tables ─> caller's check ─> conditional commit
//
// The check sees the Plan and can refuse it. If the check has inspected a table, the commit only
// succeeds while that table is unchanged; otherwise Execute plans and checks again.
//
// This package knows nothing about callers and their rights. The agent supplies the check from
// its service layer. The only writes that bypass Execute are Postfix's own cache updates (Table)
// and the leader's removal of expired entries (Leader).
package tables
