package adoptedfile

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// pairs returns the entries of a text such as "a=1 b=2".
func pairs(text string) *packed.Table {
	entries := new(packed.Table).Edit()
	for _, pair := range strings.Fields(text) {
		key, value, _ := strings.Cut(pair, "=")
		entries.Put([]byte(key), []byte(value))
	}
	return entries.Table()
}

// rules returns the entries of a pattern table with one line for each word, in which "_" stands for a space. A word of letters, such as
// "a", stands for the rule "/a/ OK".
func rules(text string) *packed.Table {
	words := strings.Fields(text)
	for i, word := range words {
		if word != "endif" && !strings.Contains(word, "_") {
			words[i] = "/" + word + "/_OK"
		}
	}
	text = strings.Join(words, " ")
	entries := new(packed.Table).Edit()
	for key, line := range pattern.Entries([]byte(strings.NewReplacer(" ", "\n", "_", " ").Replace(text) + "\n")) {
		entries.Put(key, line)
	}
	return entries.Table()
}

// format is the reverse of pairs.
func format(entries *packed.Table) string {
	var words []string
	for key, value := range entries.All() {
		words = append(words, string(key)+"="+string(value))
	}
	return strings.Join(words, " ")
}

// unmergedKeys lists the keys that a decision reports, as in "conflict:a skipped:b".
func unmergedKeys(decision Decision) string {
	var words []string
	for label, keys := range map[string][]string{"old": decision.DormantEdits, "conflict": decision.Conflicts, "skipped": decision.Skipped} {
		for _, key := range keys {
			words = append(words, label+":"+key)
		}
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

// TestDecide_Merge ensures that a table gets the changes of a text without a dormant edit, and keeps its own.
func TestDecide_Merge(t *testing.T) {
	const unknown = "?"
	for _, test := range []struct{ name, typ, imported, file, table, want, unmerged string }{
		{"both add", "hash", "a=1", "a=1 b=1", "a=1 c=1", "a=1 b=1 c=1", ""},
		{"file changes and deletes", "hash", "a=1 b=1", "a=2", "a=1 b=1 c=1", "a=2 c=1", ""},
		{"table changes and deletes", "hash", "a=1 b=1", "a=1 b=1 c=1", "a=2", "a=2 c=1", ""},
		{"conflicts", "hash", "a=1 b=1 c=1", "a=2 c=2 d=2", "a=3 b=3 d=3", "a=3 b=3 d=3", "conflict:a conflict:b conflict:c conflict:d"},
		{"entries without saved versions", "hash", unknown, "a=1 b=1", "a=2 c=1", "a=2 b=1 c=1", "conflict:a"},
		{"stub", "hash", "a=1 b=1 c=1", "a=2 d=1", "a=1 b=1 c=1", "a=1 b=1 c=1 d=1", "skipped:a skipped:b skipped:c"},
		{"stub with a deleted entry", "hash", "a=1 b=1 c=1", "a=1 d=1", "b=1 c=1", "b=1 c=1 d=1", "skipped:b skipped:c"},
		{"stub with a deleted rule", "cidr", "::1_A ::2_A ::3_A", "::1_A ::4_A", "::2_A ::3_A", "::4_A ::2_A ::3_A", "skipped:::2 skipped:::3"},
		{"empty file", "hash", "a=1", "", "a=1", "a=1", "skipped:a"},
		{"half is deleted", "hash", "a=1 b=1 c=1 d=1", "a=1 b=1", "a=1 b=1 c=1 d=1", "a=1 b=1", ""},
		{"only key is renamed", "hash", "a=1", "b=1", "a=1", "b=1", ""},
		{"order", "regexp", "a b c", "a new b", "first a b c last", "first a new b last", ""},
		{"deleted neighbor", "regexp", "a b c", "a b new c", "a c", "a new c", ""},
		{"two blocks", "regexp", "a", "a if_/1/ x endif", "a if_/2/ y endif", "a if_/1/ x endif if_/2/ y endif", ""},
		{"one rule in two blocks", "regexp", "a", "a if_/1/ x endif", "a if_/2/ x endif", "a if_/1/ x endif if_/2/ x endif", ""},
		{"deleted network", "cidr", "::1_A ::2_A", "::1_B ::2_B", "::2_A", "::2_B", "conflict:::1"},
		{"changed network", "cidr", "::1_A ::2_A", "::2_A", "::1_B ::2_A", "::1_B ::2_A", "conflict:::1"},
		{"deleted rule", "regexp", "/a/_A /b/_A", "/a/_B /b/_B", "/b/_A /c/_A", "/b/_B /c/_A", "conflict:/a/"},
		{"changed rule", "pcre", "/a/_A /b/_A", "/a/_B /b/_A", "/a/_C /b/_A", "/a/_C /b/_A", "conflict:/a/"},
		{"file moves", "regexp", "a b", "b a", "a b c", "b c a", ""},
		{"table moves", "regexp", "a b", "a b c", "b a", "b c a", ""},
		{"rule would leave its block", "regexp", "if_/1/ /a/_A endif", "if_/2/ /a/_A endif", "if_/1/ /a/_A /b/_A endif",
			"if_/1/ /a/_A /b/_A endif", "conflict:/a/"},
		{"rules without saved versions", "regexp", unknown, "a new c", "a b c", "a new b c", ""},
		{"rules of a stub", "regexp", "/a/_A /b/_A /c/_A", "/a/_B", "/a/_A /b/_A /c/_A", "/a/_A /b/_A /c/_A", "skipped:/a/ skipped:/b/ skipped:/c/"},
		{"only a comment", "regexp", "/a/_A", "#_unused", "/a/_A", "/a/_A", "skipped:/a/"},
		{"most rules change", "regexp", "/a/_A /b/_A /c/_A", "/a/_B /b/_B /c/_A", "/a/_A /b/_A /c/_A", "/a/_B /b/_B /c/_A", ""},
	} {
		parse := pairs
		if test.typ != dict.TypeHash {
			parse = rules
		}
		facts := MergeInput{File: parse(test.file), Table: parse(test.table), TableType: test.typ}
		if test.imported != unknown {
			facts.MergeState = fullyMerged(parse(test.imported))
		}
		// The second round stands for a run that was killed before it could save the next versions.
		for round := range 2 {
			decision := Decide(facts)
			if decision.Entries.Digest() != parse(test.want).Digest() || unmergedKeys(decision) != test.unmerged {
				t.Errorf("%s, round %d: values %q, and %q", test.name, round, changeset.Lines(decision.Entries), unmergedKeys(decision))
			}
			facts.Table = decision.Entries
		}
	}
}

// TestDecide_RecreatedRules ensures that a recreated pattern file only adds rules, even if it lacks just one.
func TestDecide_RecreatedRules(t *testing.T) {
	imported := rules("a b c")
	decision := Decide(MergeInput{MergeState: fullyMerged(imported), File: rules("a b new"), Table: imported, TableType: "regexp", IsRecreated: true})
	if decision.Entries.Len() != 4 || unmergedKeys(decision) != "skipped:/c/" {
		t.Errorf("the rules are %q, and the report is %q", changeset.Lines(decision.Entries), unmergedKeys(decision))
	}
}

// TestDecide_Histories plays the steps of one table. Each is one of these:
//
//	text a=1, table a=1   somebody changes that side
//	postmap, restore      the database is rebuilt from the text, or copied back
//	recreate              the file is deleted before its next text
//	check                 the agent saves the settled keys
//	merge, repair         a run of adopt, followed by the wanted table, and after "|" by the keys that it must report
func TestDecide_Histories(t *testing.T) {
	for name, test := range map[string]struct {
		imported, seen string
		steps          []string
	}{
		"an old difference sleeps, even in a repair": {"a=1 b=1 c=1", "a=1 b=2 d=1", []string{
			"merge a=1 b=1 c=1", "repair a=1 b=1 c=1", "postmap", "merge a=1 b=1 c=1 | old:b old:c old:d",
			"repair a=1 b=2 d=1 | old:b old:c old:d", "merge a=1 b=2 d=1"}},
		"an edit wakes it": {"a=1 b=1", "a=1 b=2", []string{
			"text a=2 b=2 c=1", "merge a=2 b=1 c=1 | old:b", "merge a=2 b=1 c=1 | old:b", "repair a=2 b=2 c=1 | old:b"}},
		"so does an edit that is settled": {"a=1 b=1", "a=1 b=2", []string{
			"text a=2 b=2", "table a=2 b=1", "check", "merge a=2 b=1 | old:b"}},
		"but not one that is undone":  {"a=1 b=1", "a=1 b=2", []string{"text a=2 b=2", "check", "text a=1 b=2", "repair a=1 b=1"}},
		"an old difference is edited": {"a=1 b=1", "a=1 b=2 c=1", []string{"text a=1 b=3 c=2", "merge a=1 b=3 c=2"}},
		"the table changes its key":   {"a=1 b=1", "a=1 b=2", []string{"table a=1 b=3", "postmap", "repair a=1 b=3 | conflict:b", "merge a=1 b=3"}},
		"a deleted alias stays deleted": {"a=1", "a=1 old=1", []string{
			"text a=1 new=1 old=1", "table a=1 new=1", "check", "table a=1", "merge a=1 | old:old", "repair a=1 old=1 | old:old"}},
		"it does so beside a pending edit": {"a=1", "a=1", []string{"text a=2 new=1", "table a=1 new=1", "check", "table a=1", "merge a=2"}},
		"it does so in a replaced text": {"a=1 b=1", "a=1 b=1", []string{
			"text new=1", "table a=1 b=1 new=1", "check", "table a=1 b=1", "merge a=1 b=1 | skipped:a skipped:b"}},
		"it does so if the agent has seen half a text": {"a=1 b=1 c=1 y=1 z=1", "a=1 b=1 c=1 y=1 z=1", []string{
			"table a=1 b=1 c=1 y=1", "text a=1 b=1 c=1", "check", "text a=1 b=1 c=1 y=1 z=1", "merge a=1 b=1 c=1 y=1"}},
		"a removed line does not delete a later entry": {"a=1 b=1", "a=1 b=1", []string{
			"text a=2", "table a=1", "check", "table a=1 b=1", "merge a=2 b=1"}},
		"a deleted alias stays deleted when the text is corrected": {"a=1 b=1 c=1", "a=1 c=1", []string{
			"table a=1 c=1", "text a=2 c=1", "merge a=2 c=1", "text a=2 b=1 c=1", "merge a=2 c=1"}},
		"a forgotten line is put, and removed": {"a=1", "a=1 b=1", []string{"table a=1 b=1", "text a=1", "merge a=1"}},
		"a forgotten line is put, and deleted": {"a=1", "a=1 b=1", []string{"table a=1 b=1", "check", "table a=1", "postmap", "repair a=1"}},
		"a conflict lasts until a repair": {"a=1 b=1", "a=1 b=1", []string{
			"table a=1 b=2", "text a=1", "merge a=1 b=2 | conflict:b", "check", "merge a=1 b=2 | conflict:b",
			"repair a=1 b=2 | conflict:b", "merge a=1 b=2"}},
		"or until the text is put back": {"a=1", "a=1", []string{"table a=2", "text a=3", "merge a=2 | conflict:a", "text a=1", "merge a=2"}},
		"or until the entry is deleted, whose line then counts again": {"a=1 b=1", "a=1 b=1", []string{
			"table a=1 b=2", "text a=1", "merge a=1 b=2 | conflict:b", "table a=1", "merge a=1", "text a=1 b=1", "merge a=1 b=1"}},
		"a deleted entry gets a new line":                        {"a=1 b=1", "a=1", []string{"table a=1", "text a=1 b=2", "merge a=1 b=2"}},
		"an old difference sleeps again with the right database": {"a=1", "a=2", []string{"postmap", "merge a=1 | old:a", "restore", "repair a=1"}},
		"an empty stub is not saved":                             {"a=1", "a=1", []string{"table", "recreate", "text", "check", "text a=1", "merge "}},
		"a conflict does not become an edit": {"a=1", "a=1", []string{
			"table a=1 b=2", "text a=1 b=1", "merge a=1 b=2 | conflict:b", "table a=1", "merge a=1 | old:b"}},
		"the right text replaces an outdated one": {"a=1 b=1 c=1 d=1", "a=1 x=1 y=1", []string{"text a=1 b=1 c=1 d=2", "merge a=1 b=1 c=1 d=2"}},
		"a stub replaces an outdated one":         {"a=1 b=1", "a=1 x=1 y=1", []string{"text z=1", "merge a=1 b=1 z=1 | skipped:a skipped:b"}},
		"a repair from an outdated text only adds": {"a=1 b=1 c=1 d=1", "a=2 x=1", []string{
			"postmap", "repair a=1 b=1 c=1 d=1 x=1 | old:x skipped:a skipped:b skipped:c skipped:d"}},
		"a stub leaves nothing for a repair to delete": {"a=1 b=1 c=1 d=1", "a=1 b=1 c=1 x=1", []string{
			"text n=1 x=1", "merge a=1 b=1 c=1 d=1 n=1 | old:x skipped:a skipped:b skipped:c skipped:d",
			"repair a=1 b=1 c=1 d=1 n=1 x=1 | old:x"}},
		"a stub stays one when the table gets its keys": {"a=1 b=1", "a=1 b=1", []string{
			"text x=1 y=1 z=1", "table a=1 b=1 x=1 y=1 z=1", "check", "merge a=1 b=1 x=1 y=1 z=1 | skipped:a skipped:b"}},
		"a recreated text only adds": {"a=1 b=1 c=1 d=1", "a=1 b=1 c=1 d=2", []string{
			"recreate", "text a=2 b=1 d=2 n=1", "merge a=1 b=1 c=1 d=1 n=1 | skipped:a skipped:c skipped:d", "repair a=1 b=1 c=1 d=1 n=1",
			"text a=2 b=2 d=2 n=1", "merge a=1 b=2 c=1 d=1 n=1"}},
		"an emptied text returns": {"a=1 b=1", "a=1 b=1", []string{"table a=1", "text", "repair a=1 | skipped:a", "text a=1 b=1", "merge a=1"}},
		"the last entry is removed from both sides, and added again": {"a=1", "a=1", []string{
			"text", "table", "check", "text a=1", "merge a=1"}},
	} {
		facts := MergeInput{
			MergeState: MergeState{Base: pairs(test.imported), PreviousFile: pairs(test.seen)},
			File:       pairs(test.seen),
			Table:      pairs(test.imported),
			TableType:  dict.TypeHash,
		}
		for i, step := range test.steps {
			if got := takeStep(&facts, step); got != step {
				t.Errorf("%s, step %d: got %q, want %q", name, i+1, got, step)
			}
		}
	}
}

// takeStep takes one step of TestDecide_Histories. It returns the step, with the actual results of a run in place of the wanted ones.
func takeStep(facts *MergeInput, step string) string {
	action, entries, _ := strings.Cut(step, " ")
	switch action {
	case "text":
		facts.File = pairs(entries)
	case "table":
		facts.Table = pairs(entries)
	case "postmap":
		facts.IsRebuilt = true
	case "restore":
		facts.IsRebuilt = false
	case "recreate":
		facts.IsRecreated = true
	case "check":
		facts.MergeState = Decide(*facts).StateWithoutMerge
	default:
		facts.IsRepair = action == "repair"
		decision := Decide(*facts)
		facts.Table = decision.Entries
		facts.MergeState = decision.StateAfterMerge
		facts.IsRecreated = false
		return strings.TrimSuffix(action+" "+format(decision.Entries)+" | "+unmergedKeys(decision), " | ")
	}
	return step
}

// TestDecide_Rules checks the promises of Decide on random facts.
func TestDecide_Rules(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	randomEntries := func() *packed.Table {
		var text string
		for _, key := range []string{"a", "b", "c", "d"} {
			text += []string{"", key + "=1 ", key + "=1 ", key + "=2 "}[random.IntN(4)]
		}
		return pairs(text)
	}
	for range 5000 {
		facts := MergeInput{
			MergeState:  MergeState{Base: randomEntries(), PreviousFile: randomEntries(), IsPartlyMerged: random.IntN(2) == 0},
			File:        randomEntries(),
			Table:       randomEntries(),
			TableType:   dict.TypeHash,
			IsRecreated: random.IntN(4) == 0,
			IsRepair:    random.IntN(2) == 0,
		}
		if broken := brokenRule(facts); broken != "" {
			t.Fatalf("%s: imported %q, seen %q, text %q, table %q, %+v",
				broken, format(facts.Base), format(facts.PreviousFile), format(facts.File), format(facts.Table), facts)
		}
	}
}

func brokenRule(facts MergeInput) string {
	decision := Decide(facts)
	for _, key := range differingKeys(facts.Table, decision.Entries) {
		switch {
		case valueOf(decision.Entries, key) != valueOf(facts.File, key):
			return "a merged value is not that of the text"
		case !facts.IsRepair && valueOf(facts.File, key) == valueOf(facts.PreviousFile, key):
			return "an unattended run has merged a line that nobody has edited"
		case (facts.IsRecreated || facts.File.Len() == 0) && valueOf(facts.Table, key).exists:
			return "a recreated or emptied text has overwritten an entry"
		}
	}

	afterCheck := facts
	afterCheck.MergeState = decision.StateWithoutMerge
	if !facts.IsRecreated && !facts.IsRepair && len(decision.Skipped) == 0 && Decide(afterCheck).Entries.Digest() != decision.Entries.Digest() {
		return "the agent's check has changed what a run merges"
	}

	second := MergeInput{MergeState: decision.StateAfterMerge, File: facts.File, Table: decision.Entries, TableType: dict.TypeHash, IsRepair: facts.IsRepair}
	again := Decide(second)
	switch {
	case again.Entries.Digest() != decision.Entries.Digest():
		return "a second run has changed the table"
	case facts.IsRepair && !again.IsEmptied && unmergedKeys(again) != "":
		return "a repair has left a key open"
	case !facts.IsRepair && !slices.Equal(again.Conflicts, decision.Conflicts):
		return "an unattended run has changed the conflicts"
	default:
		return ""
	}
}

// TestDecide_RulesInConflict ensures that only a repair ends the conflict of a pattern table, and that no other edit is merged twice.
func TestDecide_RulesInConflict(t *testing.T) {
	facts := MergeInput{
		MergeState: fullyMerged(tableOfLines([]byte("/gone/ 1\n/a/ 1\n/y/ 1\n/z/ 1\n"))),
		File:       tableOfLines([]byte("/a/ 1\n/y/ 1\n/z/ 1\n/new/ 1\n")),
		Table:      tableOfLines([]byte("/gone/ 2\n/a/ 1\n/y/ 1\n/z/ 1\n")),
		TableType:  dict.TypeRegexp,
	}
	facts.MergeState = Decide(facts).StateAfterMerge

	// Somebody deletes the merged rule, and two others. The first line of the table is then that of the text.
	facts.Table = tableOfLines([]byte("/a/ 1\n/gone/ 2\n"))
	second := Decide(facts)
	if !slices.Equal(second.Conflicts, []string{"/gone/"}) || second.Entries.Digest() != facts.Table.Digest() {
		t.Fatalf("a second run has the conflicts %q, and leaves %s", second.Conflicts, format(second.Entries))
	}
	conflict := second.ConflictValues(facts)[0]
	if conflict.InText != nil || *conflict.InTable != "2" {
		t.Errorf("the conflict is %+v", conflict)
	}

	facts.IsRepair = true
	facts.MergeState = Decide(facts).StateAfterMerge
	if conflicts := Decide(facts).Conflicts; len(conflicts) > 0 {
		t.Errorf("the repair has left the conflicts %q", conflicts)
	}
}
