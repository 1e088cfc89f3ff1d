package tables

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// InDomains reports whether a key is user@DOMAIN, @DOMAIN or DOMAIN for one of the domains. The domain of a key begins after
// its last @, as for Postfix. A subdomain is another domain. Both sides are folded as the keys of a table with noUTF8 are.
// The domains must not have the letters A to Z.
func InDomains(domains []string, key []byte, noUTF8 bool) bool {
	var a, b [64]byte // a search asks for each key of a table
	folded := dict.AppendFoldAs(a[:0], key[bytes.LastIndexByte(key, '@')+1:], noUTF8)
	for _, domain := range domains {
		if domain == string(folded) {
			return true
		}
		if hasOnlyASCII := utf8.RuneCountInString(domain) == len(domain); !hasOnlyASCII &&
			bytes.Equal(folded, dict.AppendFoldAs(b[:0], []byte(domain), noUTF8)) {
			return true
		}
	}
	return false
}

func (n Node) limited() bool { return len(n.Domains) > 0 }

// Owner returns a function that reports whether a key of a table is the caller's. It is for one goroutine.
func (n Node) Owner(table string) func(key []byte) bool {
	if !n.limited() {
		return func([]byte) bool { return true }
	}
	const maxKnown, fewDomains = 10_000, 8
	noUTF8, known := n.SettingsOf(table).NoUTF8, map[string]bool{} // to fold takes long, and most keys share their domain
	var folded [][]byte
	for _, domain := range n.Domains {
		folded = append(folded, dict.AppendFoldAs(nil, []byte(domain), noUTF8))
	}
	return func(key []byte) bool {
		if len(folded) <= fewDomains && dict.IsASCII(key) {
			return endsInDomain(key, folded)
		}
		domain := key[bytes.LastIndexByte(key, '@')+1:]
		owns, ok := known[string(domain)]
		if !ok {
			if owns = InDomains(n.Domains, domain, noUTF8); len(known) < maxKnown {
				known[string(domain)] = owns
			}
		}
		return owns
	}
}

// endsInDomain is InDomains for an ASCII key and folded domains. With few domains it is faster than a map.
func endsInDomain(key []byte, domains [][]byte) bool {
	for _, domain := range domains {
		if at := len(key) - len(domain); (at == 0 || at > 0 && key[at-1] == '@') && bytes.EqualFold(key[at:], domain) {
			return true
		}
	}
	return false
}

func (n Node) otherDomain(why string) error {
	return fmt.Errorf("%w %s: %s", ErrOtherDomain, strings.Join(n.Domains, ", "), why)
}

// own returns the caller's entries among those of a table.
func (n Node) own(table string, entries iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, []byte] {
	if !n.limited() {
		return entries
	}
	return func(yield func(key, value []byte) bool) {
		owns := n.Owner(table)
		entries(func(key, value []byte) bool { return !owns(key) || yield(key, value) })
	}
}

func (n Node) countOwn(table string, t *packed.Table) (count int) {
	if t != nil {
		for range n.own(table, t.After(nil)) {
			count++
		}
	}
	return count
}

// Part returns a version of a table with only the caller's entries. It returns nil for nil.
func (n Node) Part(table string, t *fsm.Table) *fsm.Table {
	if !n.limited() || t == nil {
		return t
	}
	entries, _ := packed.Build(n.own(table, t.After(nil))) // cannot fail for the entries of a table
	return &fsm.Table{Table: entries, Type: t.Type, Version: t.Version, Settings: t.Settings}
}

// PartInfo changes the description of a table in s to that of the caller's part.
func (n Node) PartInfo(s *fsm.State, info fsm.TableInfo) fsm.TableInfo {
	if !n.limited() {
		return info
	}
	info.Entries, info.Bytes, info.Expired, info.Evicted = 0, 0, 0, 0
	info.Digest = packed.DigestOf(func(yield func(key, value []byte) bool) { // Part would copy the entries
		if t, ok := s.Table(info.Name); ok {
			n.own(info.Name, t.After(nil))(func(key, value []byte) bool {
				info.Entries, info.Bytes = info.Entries+1, info.Bytes+int64(len(key)+len(value))
				return yield(key, value)
			})
		}
	}).String()
	return info
}

// checkOwn returns an error unless all entries of an import are the caller's.
func (n Node) checkOwn(table string, next *packed.Table) error {
	if n.limited() {
		if others := next.Len() - n.countOwn(table, next); others > 0 {
			return n.otherDomain(fmt.Sprintf("keys of other domains in the text: %d of %d", others, next.Len()))
		}
	}
	return nil
}

// ownVersions returns versions with the numbers of the caller's entries. It leaves out those before an import that changed only
// some entries, and none of the caller's.
func (n Node) ownVersions(s *fsm.State, table string, versions []Version) []Version {
	if !n.limited() || len(versions) == 0 {
		return versions
	}
	records, _ := n.FSM().History().Records(s, table)
	now, _ := s.Table(table)
	owns, count, counts := n.Owner(table), n.countOwn(table, entriesOf(now)), map[uint64]int{}
	for _, r := range slices.Backward(records) {
		version := r.Index - 1
		switch {
		case r.Before != nil:
			version, count = r.Before.Version, n.countOwn(table, r.Before.Table)
		case r.Whole || !owns(r.Key):
			continue
		case r.Old == nil:
			count--
		case r.New == nil:
			count++
		}
		counts[version] = count
	}
	list := []Version{}
	for _, v := range versions {
		if count, ok := counts[v.Version]; ok {
			v.Entries = count
			list = append(list, v)
		}
	}
	return list
}
