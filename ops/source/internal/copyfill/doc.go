// Package copyfill brings a fallback copy up to date with one snapshot of its database. A copy stores the answers to one of Postfix's SQL
// or LDAP queries, for the time when the server is down.
//
// Update takes the stored copy and the rows that the query uses, and returns the edits to make. update.go lists the steps, with an example.
// Which keys are worth asking is a heuristic (names.go, candidates.go), which only decides which keys have an answer.
//
// The package keeps nothing between two updates, so a new reader continues where the last one has stopped.
//
// These are the terms, for a database with the address ann@example.com:
//
//	word        a name that occurs in the rows: "ann" and "example.com"
//	template    {user}@example.com, which stands for all users that occur in no row
//	probe       a key or a template for which the copy stores an answer
//	proof       a hash of a probe, its answer, and the rows that can affect it; the answer is valid while that matches
//	witness     a key for which the server contradicts the answer of its template
//	challenge   a search for witnesses, with keys from a sample of the rows
//	doubt       why a copy may not use templates, such as a witness or a query with LIKE
//
// Package queryshape defines the plan of a query, with its uses, roles and paths.
package copyfill
