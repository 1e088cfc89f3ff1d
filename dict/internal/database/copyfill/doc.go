// Package copyfill brings a fallback copy up to date with one snapshot of its database.
//
// Update takes the stored copy and the rows that the query uses, and returns the edits to make:
//
//  1. It derives the words of the rows, each with a digest of the rows that it leads to (words.go). Storing those withdraws every answer
//     that a changed row could affect; see package copytable.
//  2. It chooses the keys that are worth asking (names.go, candidates.go). That is a heuristic, and only decides which keys have an answer.
//  3. It asks the server for those that lack a proof, and then renews old answers, for as long as its budget lasts (update.go).
//  4. It tests the templates with keys that they stand for. A difference shows that the query sees more than its rows (verify.go).
//
// The package keeps nothing between two updates, so a new reader continues where the last one has stopped.
package copyfill
