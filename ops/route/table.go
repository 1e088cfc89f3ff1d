package route

import (
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/postfix/stamp"
)

// A Query is the lookup of one key in one table.
type Query struct {
	// Table is the type:name of the table, as written in main.cf. It is never a unionmap, pipemap or debug table, because
	// Trace looks up their members itself.
	Table string

	// Key is the lookup key. The table must fold its case if necessary.
	Key string

	// Partial is true if Key is only part of an address or hostname. Postfix does not look up such keys in pattern
	// tables such as regexp or cidr.
	Partial bool

	// NoRegSub is true if Postfix ignores pattern rules that substitute $number in their result.
	NoRegSub bool

	// Direct is true if the daemon opens the table itself even if its name starts with "proxy:".
	Direct bool
}

// An Answer is the result of a Query. The zero value means that the key was not found.
type Answer struct {
	Found   bool
	Value   string
	Entry   *Entry // nil unless the key was found in a raft table
	Home    string // the home directory of an account in unix:passwd.byname; may be empty
	Skipped bool   // the table was not searched, because it is a pattern table and the Query is Partial
}

// An Entry identifies the entry or pattern rule of a raft table that answered a Query.
type Entry struct {
	Table string `json:"table"`
	Key   string `json:"key,omitempty"`  // the key as stored; empty for a rule
	Line  int    `json:"line,omitempty"` // the line number of the rule
	Rule  string `json:"rule,omitempty"` // the text of the rule

	// These fields describe the last change to the entry or, for a rule, to its table. They are empty if that change is
	// no longer in the history.
	Changed time.Time `json:"changed,omitzero"`
	Node    string    `json:"node,omitempty"`
	Token   string    `json:"token,omitempty"`
	User    string    `json:"user,omitempty"`
}

// The lookup budget bounds the time and memory of a trace. Each lookup, cached or not, costs lookupOverhead plus the
// length of its key and value.
const (
	lookupBudget   = 16 << 20 // bytes
	lookupOverhead = 64       // bytes
)

// A tableReader looks up single keys for one trace. It caches the answers, because several daemons repeat the same
// lookups, and it enforces the lookup budget.
type tableReader struct {
	recorder *recorder
	backend  func(Query) (Answer, error) // see Tracer.Lookup
	cache    map[Query]Answer            // failed lookups are not cached
	spent    int                         // the part of lookupBudget used so far
}

func newTableReader(rec *recorder) *tableReader {
	return &tableReader{
		recorder: rec,
		cache:    make(map[Query]Answer),
	}
}

// reset prepares the reader for a new trace.
func (t *tableReader) reset(backend func(Query) (Answer, error)) {
	const maxClearedEntries = 100 // Clearing a map takes time in proportion to the largest size that it has had.
	if len(t.cache) > maxClearedEntries {
		t.cache = make(map[Query]Answer)
	}
	clear(t.cache)
	t.backend = backend
	t.spent = 0
}

// lookup answers q. It aborts the trace if the budget is exhausted, and returns errAborted after any abort.
func (t *tableReader) lookup(q Query) (Answer, error) {
	t.charge(len(q.Key))
	if t.recorder.aborted() {
		return Answer{}, errAborted
	}

	answer, err := t.lookupCached(q)
	t.spent += len(answer.Value)
	return answer, err
}

// charge adds a lookup or other work of the given size to the budget. It aborts the trace if the budget is exhausted.
func (t *tableReader) charge(bytes int) {
	if t.spent > lookupBudget {
		t.recorder.abort("", "The trace exceeds the limit on the number and size of lookups.")
	}
	t.spent += lookupOverhead + bytes
}

// lookupCached returns the cached answer to q, or else reads the table and caches its answer.
func (t *tableReader) lookupCached(q Query) (Answer, error) {
	answer, ok := t.cache[q]
	if ok {
		return answer, nil
	}

	answer, err := t.lookupUncached(q)
	if err != nil {
		return Answer{}, err
	}
	t.cache[q] = answer
	return answer, nil
}

// lookupUncached passes q to the backend. It evaluates composite tables itself, so that each member can be read in the
// way that suits its type.
func (t *tableReader) lookupUncached(q Query) (Answer, error) {
	if stamp.Is(q.Table) {
		return Answer{}, nil // A stamp is empty, so no relay has to be asked.
	}
	tableType, _, _ := strings.Cut(q.Table, ":")
	switch tableType {
	case "debug":
		q.Table = dict.TrimDebug(q.Table)
		return t.lookupCached(q)
	case "unionmap":
		return t.lookupUnion(q, dict.CompoundMembers(q.Table))
	case "pipemap":
		return t.lookupPipeline(q, dict.CompoundMembers(q.Table))
	default:
		return t.backend(q)
	}
}

// lookupUnion looks up the key in every member, and joins the results with commas (dict_union.c).
func (t *tableReader) lookupUnion(q Query, members []string) (Answer, error) {
	var union Answer
	var values []string
	for _, member := range members {
		q.Table = member
		answer, err := t.lookup(q)
		if err != nil {
			return Answer{}, err
		}
		if answer.Skipped {
			return Answer{Skipped: true}, nil
		}
		if answer.Found {
			union.Found = true
			union.Entry = answer.Entry
			values = append(values, answer.Value)
		}

		// Only the first member decides whether a composite table accepts partial keys.
		q.Partial = false
	}
	union.Value = strings.Join(values, ",")
	return union, nil
}

// lookupPipeline uses the result of each member as the key for the next, and stops at the first miss (dict_pipe.c).
func (t *tableReader) lookupPipeline(q Query, members []string) (Answer, error) {
	var last Answer
	for _, member := range members {
		q.Table = member
		answer, err := t.lookup(q)
		if err != nil {
			return Answer{}, err
		}
		if answer.Skipped || !answer.Found {
			return Answer{Skipped: answer.Skipped}, nil
		}
		last = answer

		// The result is a complete key, even if the original key was partial.
		q.Key = answer.Value
		q.Partial = false
	}
	return last, nil
}
