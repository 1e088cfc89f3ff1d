package source

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/maphash"
	"os"
	"strconv"
	"strings"

	"postraft/dict"
)

// maxNesting ends a loop of files that name each other.
const maxNesting = 10

// limits applies the settings domain and expansion_limit to one reading.
type limits struct {
	domains   domainList     // nil allows all keys
	expansion int            // 0 allows any number of values
	counts    map[uint64]int // values so far, by the hash of the key, which needs less memory than the key
	seed      maphash.Seed
	folded    []byte // a buffer
}

func (f *file) newLimits() (l *limits, err error) {
	l = &limits{counts: map[uint64]int{}, seed: maphash.MakeSeed()}
	if l.expansion, err = strconv.Atoi(cmp.Or(f.settings["expansion_limit"], "0")); err != nil {
		return nil, fmt.Errorf("%s: expansion_limit is not a number", f.path)
	}
	if list := f.settings["domain"]; list != "" {
		l.domains = domainList{}
		if err := l.domains.add(list, true, 0); err != nil {
			return nil, fmt.Errorf("%s: domain: %w", f.path, err)
		}
	}
	return l, nil
}

// allows reports whether Postfix would ask the server for a key: see db_common_check_domain.
func (l *limits) allows(key []byte) bool {
	if l.domains == nil {
		return true
	}
	at := bytes.LastIndexByte(key, '@')
	l.folded = dict.AppendFold(l.folded[:0], key[at+1:])
	return at > 0 && l.domains[string(l.folded)]
}

// count counts a value of a key, and fails if that is one too many. Postfix fails only the lookups of that key, but a table
// cannot hold a failure.
func (l *limits) count(key []byte) error {
	if l.expansion <= 0 {
		return nil
	}
	l.folded = dict.AppendFold(l.folded[:0], key)
	hash := maphash.Bytes(l.seed, l.folded)
	if l.counts[hash]++; l.counts[hash] > l.expansion {
		return fmt.Errorf("key %.60q has more values than expansion_limit = %d; remove some, or raise the limit: %w", key,
			l.expansion, dict.ErrBadSource)
	}
	return nil
}

// A domainList says whether the setting domain allows a folded name.
type domainList map[string]bool

// add adds a line of names and files. The first mention of a name counts.
func (l domainList) add(line string, allow bool, depth int) error {
	for _, word := range dict.Words(line) {
		name := strings.TrimLeft(word, "!")
		allow := allow == ((len(word)-len(name))%2 == 0)
		switch {
		case word[0] == '#':
			return nil
		case strings.HasPrefix(name, "/"):
			if err := l.addFile(name, allow, depth+1); err != nil {
				return err
			}
		case strings.Contains(name, ":") && name[0] != '[':
			return fmt.Errorf("a source cannot ask the table %s: list the domains, or limit them in the query instead", name)
		default:
			name = string(dict.Fold([]byte(name)))
			if _, known := l[name]; !known {
				l[name] = allow
			}
		}
	}
	return nil
}

func (l domainList) addFile(path string, allow bool, depth int) error {
	if depth > maxNesting {
		return fmt.Errorf("%s includes itself", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		if err := l.add(line, allow, depth); err != nil {
			return err
		}
	}
	return nil
}
