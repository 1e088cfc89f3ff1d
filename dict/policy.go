package dict

// This file has the table setting on-problem. A problem is a change that would break mail, such as an alias that leads to no mailbox.

// A ProblemPolicy says what happens to a change of a table that would break mail. The zero value means WarnOfProblems.
type ProblemPolicy string

// The policies.
const (
	WarnOfProblems ProblemPolicy = "warn"   // make the change, and report its problems
	RefuseProblems ProblemPolicy = "refuse" // make the change only if it is forced
	IgnoreProblems ProblemPolicy = "ignore" // make the change without looking for problems
)

// Check returns an ErrBadSource unless p is one of the policies, or empty.
func (p ProblemPolicy) Check() error {
	switch p {
	case "", WarnOfProblems, RefuseProblems, IgnoreProblems:
		return nil
	default:
		return Invalidf("on-problem %q: want warn, refuse or ignore", string(p))
	}
}
