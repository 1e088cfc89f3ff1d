// Package effects is the step that judges an entry for a whole domain by what it does to the addresses that exist.
//
// Such an entry or rule is called a cause. For example, the catch-all "@example.com office@example.com" takes the mail of the mailbox
// ann@example.com, which it does not name.
//
//  1. The causes among the entries are noted (cause.go).
//  2. A sample of the existing addresses in their domains is collected (groups.go, samples.go).
//  3. Each address is traced with the causes and without them (delivery.go), and what has got worse is reported (harm.go).
//
// An audit treats a cause that the tables already have as if it had just been added (standing.go). A review does the same for
// the addresses that a change brings within the reach of such a cause (exposure.go).
package effects
