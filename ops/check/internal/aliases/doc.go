// Package aliases is the step that follows the mail of each alias, and reports the copies that do not arrive.
//
// An alias is traced if it has changed, or if it names an address that has. In a review, only the faults that the change introduces count.
//
//  1. A screen proves with a few lookups that all members of an ordinary alias exist (screen.go), so large tables need few traces. An
//     audit has a second screen, for local aliases and other kinds of entries (auditscreen.go).
//  2. The remaining aliases are traced after the change and before it (batch.go, verdict.go, probe.go).
//  3. A scan of the values finds the unchanged aliases that lead to a changed address, which then take the same steps (seeds.go,
//     dependents.go).
//
// The step also reports aliases and mailboxes in a domain that no relay hosts (hosted.go).
package aliases
