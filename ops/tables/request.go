package tables

// A Request is what must be known about an operation before it has a plan, mainly who may ask for it. Everything else about a change is
// judged by its Plan, so that equal effects get equal verdicts.
type Request struct {
	Privilege Privilege

	// SparesTokens is true if the operation must not reach the table of tokens, which it would change in passing.
	SparesTokens bool

	// PreviewIsSearch is true if a dry run reveals no more than a search does.
	PreviewIsSearch bool

	// ListsChanges is true if each Target is one element of a list in the request, which an error can name by its position.
	ListsChanges bool

	// isSmall is true if the operation is cheap to plan twice, and makes its commit depend on everything that it has read.
	isSmall bool

	// preconditions come from the fields with which released operations state them. New operations use ExecuteOptions.If.
	preconditions []Precondition
}

// A Privilege is what a caller needs besides the right to write the keys of the plan.
type Privilege int

// The privileges.
const (
	WritesEntries   Privilege = iota // nothing more
	DeploysTables                    // access to all domains, because the change becomes the base of whole tables
	ManagesTables                    // the right to create, configure, rename and drop tables
	OperatesCluster                  // all rights
)

// RequestOf describes an operation.
func RequestOf(op Operation) Request {
	return op.request()
}
