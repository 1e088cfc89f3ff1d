package cluster

// A refusedError is an ErrRefused for a request of an operator. It keeps its cause and its hint apart, so that a command can show them
// as two sentences.
type refusedError struct {
	cause string // such as "node mx2 is running"
	hint  string // may be empty
}

// Error implements error.
func (e refusedError) Error() string {
	text := ErrRefused.Error() + ": " + e.cause
	if e.hint == "" {
		return text
	}
	return text + "; " + e.hint
}

// Unwrap returns ErrRefused.
func (e refusedError) Unwrap() error {
	return ErrRefused
}

// Summary returns the cause and the hint.
func (e refusedError) Summary() (cause, hint string) {
	return e.cause, e.hint
}
