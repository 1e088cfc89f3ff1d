package adopt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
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
	out, said, err := postfix(ctx, "postmap", strings.NewReader(strings.Join(keys, "\n")+"\n"), "-q", "-", table)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("postmap -q - %s: %w", table, context.Cause(ctx))
	}
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || len(out) > 0 || strings.Contains(said, "fatal: ") ||
		strings.Contains(said, "panic: ") || strings.Contains(said, "error: ")) {
		return nil, fmt.Errorf("postmap -q - %s: %w", table, proxy.CommandError("postmap", said, err))
	}
	return parseAnswers(string(out), keys)
}

// parseAnswers parses the output of postmap -q -: key, TAB, value for each key that was found, in the order of the keys. A line
// that begins with no later key continues the value before it: a value from a server can have line breaks.
func parseAnswers(out string, keys []string) ([]Answer, error) {
	index := make(map[string]int, len(keys))
	for i, key := range keys {
		index[key] = i
	}
	answers, last := make([]Answer, len(keys)), -1
lines:
	for line := range strings.Lines(out) {
		line = strings.TrimSuffix(line, "\n")
		for at := range len(line) {
			if line[at] != '\t' {
				continue
			}
			if i, ok := index[line[:at]]; ok && i > last {
				answers[i], last = Answer{true, line[at+1:]}, i
				continue lines
			}
		}
		if last < 0 {
			return nil, fmt.Errorf("postmap -q -: unexpected line: %q", line)
		}
		answers[last].Value += "\n" + line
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
