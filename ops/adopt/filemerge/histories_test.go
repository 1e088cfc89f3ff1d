package filemerge

// These tests generate the history of a site with three relays, and merge each of its versions as an agent would. Their rules are:
//
//  1. Each key that an edit has changed gets that change, unless the merge names it or holds the version. No other key changes.
//  2. A key is left out only if its newest change is not from a file, or if the text has differed in it since the migration.
//  3. A broken postmap, an empty file and a package's default delete at most one entry.
//  4. With only small edits, and copies to all relays, nothing stays held, and the table ends as the file.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm/packed"
)

const (
	historyCount  = 120
	historyLength = 60
	keyCount      = 16
)

// entries is a version of a file, or a table. Each value is a list of members, joined by ", ".
type entries map[string]string

func (e entries) packed() *packed.Table {
	editor := new(packed.Table).Edit()
	for key, value := range e {
		editor.Put([]byte(key), []byte(value))
	}
	return editor.Table()
}

func (e entries) digest() string {
	return e.packed().Digest().String()
}

func unpack(table *packed.Table) entries {
	e := entries{}
	for key, value := range table.All() {
		e[string(key)] = string(value)
	}
	return e
}

func sortedMembers(list string) []string {
	members := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	slices.Sort(members)
	return members
}

type relay struct {
	name          string
	text, indexed entries
	earlier       []entries // the texts that it has had

	isDown  bool // its agent was killed, or its disk is full, so that it merges nothing
	base    entries
	oldText *packed.Table
	doubted map[string]bool // the keys in which the text differed at the migration
	trail   Trail
	isHeld  bool
}

// A pastChange is a change of one key, and the relay whose file has made it, if any.
type pastChange struct {
	Change
	relay *relay
}

type site struct {
	t      *testing.T
	random *rand.Rand
	story  []string
	relays []*relay

	table    entries
	history  map[string][]pastChange
	lastUndo entries // the values that the last change has replaced; "" is a missing key
	leftOut  int
}

func newSite(t *testing.T, seed uint64) *site {
	s := &site{t: t, random: rand.New(rand.NewPCG(seed, 0)), table: entries{}, history: map[string][]pastChange{}}
	s.story = []string{fmt.Sprint("seed ", seed)}
	for i := range keyCount - 4 {
		s.table[fmt.Sprint("k", i)] = s.randomList()
	}
	for _, name := range []string{"mx1", "mx2", "mx3"} {
		r := &relay{name: name, text: maps.Clone(s.table), indexed: maps.Clone(s.table), base: maps.Clone(s.table)}
		r.earlier = []entries{maps.Clone(r.text)}
		r.trail = r.trail.With(r.base.digest())
		s.relays = append(s.relays, r)
	}
	return s
}

func (s *site) failf(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%s\nafter: %s", fmt.Sprintf(format, args...), strings.Join(s.story, "; "))
}

func (s *site) note(words ...any) {
	s.story = append(s.story, strings.TrimSpace(fmt.Sprintln(words...)))
}

func (s *site) randomKey() string {
	return fmt.Sprint("k", s.random.IntN(keyCount))
}

func (s *site) randomRelay() *relay {
	return s.relays[s.random.IntN(len(s.relays))]
}

func (s *site) randomList() string {
	members := []string{"ann", "bob", "carol", "dave"}
	s.random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return strings.Join(members[:1+s.random.IntN(3)], ", ")
}

// editOneKey adds, changes or deletes one key. It keeps the file large enough that no deletion is a large one.
func (s *site) editOneKey(file entries) {
	key := s.randomKey()
	if s.random.IntN(3) == 0 && len(file) > keyCount/2+2 {
		delete(file, key)
	} else {
		file[key] = s.randomList()
	}
	s.note("edit", key, "to", file[key])
}

// write changes the table. An empty value deletes its key.
func (s *site) write(author Author, r *relay, values entries) {
	s.lastUndo = entries{}
	for key, value := range values {
		if s.table[key] == value {
			continue
		}
		s.lastUndo[key] = s.table[key]
		s.history[key] = append(s.history[key], pastChange{Change: changed(author, s.table[key], value), relay: r})
		s.table[key] = value
		if value == "" {
			delete(s.table, key)
		}
	}
}

func (s *site) historyFor(r *relay) History {
	history := History{}
	for key, changes := range s.history {
		for _, past := range changes {
			if past.relay == r {
				past.Author = OwnFile
			}
			history[key] = append(history[key], past.Change)
		}
	}
	return history
}

func (s *site) deploy(r *relay, text entries) {
	r.text = maps.Clone(text)
	r.earlier = append(r.earlier, maps.Clone(text))
	r.indexed = maps.Clone(text)
}

// runAgents lets each running agent examine its file, until no hold ends any more.
func (s *site) runAgents() {
	for range len(s.relays) {
		for _, r := range s.relays {
			if !r.isDown {
				s.examine(r)
			}
		}
	}
}

func (s *site) examine(r *relay) {
	r.isHeld = false
	if maps.Equal(r.indexed, r.base) {
		return
	}
	trails := map[string]Trail{}
	for _, other := range s.relays {
		if other != r && !other.isDown {
			trails[other.name] = other.trail.With(other.indexed.digest())
		}
	}
	result := Merge(Input{
		TableType:   dict.TypeHash,
		HasLists:    true,
		Base:        r.base.packed(),
		Version:     r.indexed.packed(),
		Table:       s.table.packed(),
		OldText:     r.oldText,
		ReadHistory: func([]string) History { return s.historyFor(r) },
	})
	merged := unpack(result.Entries)
	evidence := Evidence{ReadText: r.text.packed, AwaitedRelays: AwaitedRelays(r.base.digest(), r.indexed.digest(), r.trail, trails)}
	if !maps.Equal(merged, s.table) && result.Hold(evidence) != "" {
		r.isHeld = true
		return
	}

	s.judge(r, merged, result.LeftOut)
	values := maps.Clone(merged)
	for key := range s.table {
		values[key] = merged[key]
	}
	s.write(OtherFile, r, values)
	s.leftOut += len(result.LeftOut)
	r.base = maps.Clone(r.indexed)
	r.oldText = result.OldText
	r.trail = r.trail.With(r.base.digest())
}

// judge applies the rules 1 and 2 to one merge.
func (s *site) judge(r *relay, merged entries, leftOut []LeftOut) {
	for i := range keyCount {
		key := fmt.Sprint("k", i)
		isNamed := slices.ContainsFunc(leftOut, func(left LeftOut) bool { return left.Key == key })
		past := s.history[key]
		isNewestFromPerson := len(past) > 0 && past[len(past)-1].relay == nil
		switch {
		case r.base[key] == r.indexed[key] && (merged[key] != s.table[key] || isNamed):
			s.failf("%s has not edited %s, which changes from %q to %q", r.name, key, s.table[key], merged[key])
		case r.base[key] == r.indexed[key]:
		case isNamed && !isNewestFromPerson && !r.doubted[key]:
			s.failf("the edit of %s on %s is left out without a reason", key, r.name)
		case !isNamed && !hasEdit(r.base[key], r.indexed[key], s.table[key], merged[key]):
			s.failf("%s has edited %s from %q to %q, and the table goes from %q to %q",
				r.name, key, r.base[key], r.indexed[key], s.table[key], merged[key])
		}
		if r.base[key] != r.indexed[key] {
			delete(r.doubted, key)
		}
	}
}

// hasEdit reports whether a merged value has the edit from before to after, and also the members that only the table had changed.
func hasEdit(before, after, inTable, merged string) bool {
	var want []string
	keepsMember := false
	for _, member := range []string{"ann", "bob", "carol", "dave"} {
		wasInFile := strings.Contains(before, member)
		isInFile := strings.Contains(after, member)
		keepsMember = keepsMember || wasInFile && isInFile
		if isInFile && !wasInFile || isInFile == wasInFile && strings.Contains(inTable, member) {
			want = append(want, member)
		}
	}
	if !keepsMember || inTable == "" || len(want) == 0 {
		return merged == after
	}
	return slices.Equal(sortedMembers(merged), want)
}

// step makes one random thing happen to an untidy site.
func (s *site) step() {
	r := s.randomRelay()
	key := s.randomKey()
	steps := map[string]func(){
		"edit": func() {
			s.editOneKey(r.text)
			s.deploy(r, r.text)
		},
		"copy":    func() { s.deploy(r, s.randomRelay().text) },
		"restore": func() { s.deploy(r, r.earlier[s.random.IntN(len(r.earlier))]) },
		"deploy": func() {
			s.editOneKey(r.text)
			for _, other := range s.relays {
				s.deploy(other, r.text)
			}
		},
		"forget postmap": func() { s.editOneKey(r.text) },
		"postmap -d":     func() { delete(r.indexed, key) },
		"postmap -r":     func() { r.indexed[key] = s.randomList() },
		"postmap -i": func() {
			if r.indexed[key] == "" {
				r.indexed[key] = s.randomList()
			}
		},
		"put":      func() { s.write(Person, nil, entries{key: s.randomList()}) },
		"delete":   func() { s.write(Person, nil, entries{key: ""}) },
		"undo":     func() { s.write(Person, nil, s.lastUndo) },
		"apply":    func() { s.write(Import, nil, entries{key: r.text[key]}) },
		"kill":     func() { r.isDown = !r.isDown },
		"accident": func() { s.accident(r) },
	}
	names := slices.Sorted(maps.Keys(steps))
	name := names[s.random.IntN(len(names))]
	s.note(name, "on", r.name, "with", key)
	steps[name]()
}

// accident applies rule 3 to a file that is damaged for a moment.
func (s *site) accident(r *relay) {
	if r.isDown || r.isHeld || !maps.Equal(r.text, r.indexed) {
		return
	}
	text := r.text
	keys := slices.Sorted(maps.Keys(text))
	r.indexed = maps.Clone(text)
	for _, key := range keys[s.random.IntN(len(keys)+1):] {
		delete(r.indexed, key)
	}

	// A table that has already lost many keys of the file cannot tell a wrong file from a deletion.
	hasAllKeys := !slices.ContainsFunc(keys, func(key string) bool { return s.table[key] == "" })
	if hasAllKeys && 2*len(r.indexed) < len(text) && s.random.IntN(2) == 0 {
		r.text = maps.Clone(r.indexed)
	}
	before := len(s.table)
	s.examine(r)
	if len(s.table) < before-1 {
		s.failf("an accident on %s has deleted %d entries", r.name, before-len(s.table))
	}
	r.text = text
	r.indexed = maps.Clone(text)
}

// TestHistories_UntidySite applies the rules 1 to 3.
func TestHistories_UntidySite(t *testing.T) {
	leftOut := 0
	for seed := range uint64(historyCount) {
		s := newSite(t, seed)
		outdated := s.relays[0]
		s.editOneKey(outdated.text)
		s.editOneKey(outdated.text)
		outdated.oldText = outdated.text.packed()
		outdated.doubted = map[string]bool{}
		for key, value := range outdated.indexed {
			outdated.doubted[key] = outdated.text[key] != value
		}
		for range historyLength {
			s.step()
			s.runAgents()
		}
		leftOut += s.leftOut
	}
	if leftOut == 0 {
		t.Error("no history has left out a key")
	}
}

// TestHistories_Deployments applies rule 4. A deployment reaches the relays in any order, may skip some, and may be a revert.
func TestHistories_Deployments(t *testing.T) {
	for seed := range uint64(historyCount) {
		s := newSite(t, seed)
		commits := []entries{maps.Clone(s.table)}
		for range historyLength / 3 {
			text := maps.Clone(commits[len(commits)-1])
			if s.random.IntN(4) == 0 {
				text = commits[max(0, len(commits)-2-s.random.IntN(2))]
				s.note("revert")
			} else {
				s.editOneKey(text)
			}
			commits = append(commits, text)

			reached := s.random.Perm(len(s.relays))
			isComplete := s.random.IntN(3) > 0
			if !isComplete {
				reached = reached[:1+s.random.IntN(2)]
			}
			for _, i := range reached {
				s.note("copy to", s.relays[i].name)
				s.deploy(s.relays[i], text)
				s.runAgents()
			}
			if isComplete {
				s.wantAsFile(text)
			}
		}
	}
}

func (s *site) wantAsFile(text entries) {
	for _, r := range s.relays {
		if r.isHeld {
			s.failf("the file of %s stays held", r.name)
		}
	}
	hasSameMembers := func(a, b string) bool { return slices.Equal(sortedMembers(a), sortedMembers(b)) }
	if !maps.EqualFunc(s.table, text, hasSameMembers) || s.leftOut > 0 {
		s.failf("the table is %v, and the file %v; %d keys were left out", s.table, text, s.leftOut)
	}
}
