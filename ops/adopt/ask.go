package adopt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"postraft/dict"
	"postraft/ops/client"
	"postraft/proxy"
)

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

// Limits of the time that Postfix may take for some keys: if no proxymap(8) runs, postmap tries to reach one for ever.
const (
	askTimeout = 30 * time.Second
	keyTimeout = 10 * time.Millisecond // more for each key
)

var errNoAnswer = errors.New("lookup timed out; if Postfix reads the table through proxymap(8), see the mail log")

// lookupPostfix looks up keys in a Postfix table with postmap -q -. All keys must be askable.
func lookupPostfix(ctx context.Context, postfix proxy.Postfix, table string, keys []string) ([]Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, askTimeout+time.Duration(len(keys))*keyTimeout, errNoAnswer)
	defer cancel()
	result, err := postfix.Query(ctx, proxy.Query{Table: table, Keys: keys})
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

// lookupRaft looks up keys in a raft table as Postfix does. It folds the keys, unless it is a pattern table. With utf8Only,
// keys that are not valid UTF-8 are not found, because Postfix does not look them up.
func lookupRaft(ctx context.Context, agent *client.Client, table string, keys []string, utf8Only bool) ([]Answer, error) {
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
			answers[i] = Answer{true, string(v.Value)}
		}
	}
	return answers, nil
}

// lookup answers as lookupRaft would for a raft table with this content.
func (s *Source) lookup(keys []string, utf8Only bool) ([]Answer, error) {
	entries := map[string]Answer{}
	for key, value := range s.all {
		entries[string(key)] = Answer{true, string(value)}
	}
	answers := make([]Answer, len(keys))
	for i, key := range keys {
		switch {
		case utf8Only && !utf8.ValidString(key):
		case s.rules == nil:
			answers[i] = entries[string(dict.AppendFoldAs(nil, []byte(key), s.noUTF8))]
		default:
			m, err := s.rules.Match([]byte(key), 0)
			if err != nil {
				return nil, err
			}
			answers[i] = Answer{m.Found, string(m.Value)}
		}
	}
	return answers, nil
}
