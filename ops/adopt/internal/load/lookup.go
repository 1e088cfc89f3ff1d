package load

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// A migration is verified by looking up the same keys in two tables. This file makes those lookups: in a table of Postfix with
// postmap(1), and in a raft table through the agent.

// An Answer is the result of a lookup.
type Answer struct {
	Found bool
	Value string
}

// MarshalJSON returns the value, or null if the key was not found.
func (a Answer) MarshalJSON() ([]byte, error) {
	if !a.Found {
		return []byte("null"), nil
	}
	return json.Marshal(a.Value)
}

// Quoted returns the answer for a message.
func (a Answer) Quoted() string {
	if !a.Found {
		return "nothing"
	}
	return fmt.Sprintf("%q", a.Value)
}

// One run of postmap(1) may take baseTimeout, plus timeoutPerKey for each key. It needs a limit, because it tries for ever to reach a
// proxymap(8) that does not run.
const (
	baseTimeout   = 30 * time.Second
	timeoutPerKey = 10 * time.Millisecond
)

var errNoAnswer = errors.New("lookup timed out; if Postfix reads the table through proxymap(8), see the mail log")

// AskPostmap looks up keys in a Postfix table with "postmap -q -". That reads one key per line, so no key may be empty, or
// contain a newline or a null byte.
func AskPostmap(ctx context.Context, postfix postcmd.Postfix, table string, keys []string) ([]Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, baseTimeout+time.Duration(len(keys))*timeoutPerKey, errNoAnswer)
	defer cancel()
	result, err := postfix.Query(ctx, postcmd.Query{Table: table, Keys: keys})
	if err != nil {
		return nil, fmt.Errorf("postmap -q - %s: %w", table, err)
	}
	answers := make([]Answer, len(keys))
	for i, key := range keys {
		value, found := result.Values[key]
		answers[i] = Answer{Found: found, Value: value}
	}
	return answers, nil
}

// Raft looks up keys in a raft table as Postfix does. It folds the keys, unless it is a pattern table. With utf8Only,
// keys that are not valid UTF-8 are not found, because Postfix does not look them up.
func Raft(ctx context.Context, agent *client.Client, table string, keys []string, utf8Only bool) ([]Answer, error) {
	info, err := agent.Table(ctx, table)
	if err != nil {
		return nil, fmt.Errorf("look up in the raft table %s: %w", table, err)
	}
	folded := make([][]byte, len(keys))
	for i, key := range keys {
		folded[i] = []byte(key)
		if !dict.IsPattern(info.Type) {
			folded[i] = dict.AppendFoldAs(nil, folded[i], info.Settings.NoUTF8)
		}
	}
	values, err := agent.Lookup(ctx, table, folded)
	if err != nil {
		return nil, fmt.Errorf("look up in the raft table %s: %w", table, err)
	}
	answers := make([]Answer, len(keys))
	for i, v := range values {
		if v.Found && (!utf8Only || utf8.ValidString(keys[i])) {
			answers[i] = Answer{Found: true, Value: string(v.Value)}
		}
	}
	return answers, nil
}

// FetchState returns all tables of an agent, as they were at one moment.
func FetchState(ctx context.Context, agent *client.Client) (*fsm.State, error) {
	var encoded bytes.Buffer
	if err := agent.SaveSnapshot(ctx, &encoded); err != nil {
		return nil, err
	}
	snapshot, err := fsm.ReadSnapshot(&encoded)
	if err != nil {
		return nil, err
	}
	return snapshot.State, nil
}

// TransferTimeout limits a request that transfers whole tables.
const TransferTimeout = 5 * time.Minute
