package dict

import (
	"errors"
	"fmt"
)

// Errors that callers distinguish. A missing key is not an error: Lookup, Next and Delete return a bool for it. Each
// error that can pass without a person's help is an ErrRetry for errors.Is, so that Postfix defers mail. ErrConfig and
// ErrBadSource need a person.
var (
	// ErrRetry says that the answer is not known now: there is no leader, the table does not exist yet, or a deadline
	// has passed. It becomes Postfix's status RETRY.
	ErrRetry = errors.New("try again later")

	// ErrConfig says that the request fails until a person changes something. It becomes Postfix's status CONFIG.
	ErrConfig = errors.New("configuration error")

	// ErrBadSource says that table source text, a key, a value, a name or a setting is not valid.
	ErrBadSource = errors.New("invalid input")

	// ErrNoTable says that this node does not know the raft table. It is an ErrRetry, because the node may not have
	// applied its creation yet.
	ErrNoTable error = kindError{kind: ErrRetry, text: "no such raft table"}

	// ErrUnknownOutcome says that a change was sent to the cluster and that its result is not known. It may have
	// happened, or may still happen within seconds. It is an ErrRetry.
	ErrUnknownOutcome error = kindError{kind: ErrRetry, text: "the outcome is unknown"}

	// ErrFull says that a write would exceed the memory limit for tables. It is an ErrRetry.
	ErrFull error = kindError{kind: ErrRetry, text: "the tables are full"}

	// ErrUnsupported says that a table uses a feature that Postfix has and this program does not. It is an ErrRetry, so
	// that Postfix never takes it for "not found".
	ErrUnsupported error = kindError{kind: ErrRetry, text: "not supported"}

	// ErrReadOnly says that the entries of such a table cannot be changed one by one. It is an ErrConfig.
	ErrReadOnly error = kindError{kind: ErrConfig, text: "table cannot be updated entry by entry"}
)

// A kindError is an ErrRetry, ErrConfig or ErrBadSource for errors.Is. Its text says only what is wrong, because people read it.
type kindError struct {
	kind error
	text string
}

func (e kindError) Error() string        { return e.text }
func (e kindError) Is(target error) bool { return target == e.kind }

// Invalidf returns an ErrBadSource whose text says only what is wrong, without the words "invalid input".
func Invalidf(format string, args ...any) error {
	return kindError{kind: ErrBadSource, text: fmt.Sprintf(format, args...)}
}

// WithKind returns err with the text of a sentinel error before its own, as in "invalid input: line 3 is too long". The result matches
// both. If err matches the sentinel already, it is returned unchanged, so that a message does not name its kind twice.
func WithKind(kind, err error) error {
	if errors.Is(err, kind) {
		return err
	}
	return fmt.Errorf("%w: %w", kind, err)
}
