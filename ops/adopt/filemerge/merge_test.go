package filemerge

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// pairs returns the entries of a text such as "a=1; b=x, y".
func pairs(text string) *packed.Table {
	entries := new(packed.Table).Edit()
	for pair := range strings.SplitSeq(text, ";") {
		if key, value, isPair := strings.Cut(strings.TrimSpace(pair), "="); isPair {
			entries.Put([]byte(key), []byte(value))
		}
	}
	return entries.Table()
}

// format is the reverse of pairs.
func format(entries *packed.Table) string {
	var pairs []string
	for key, value := range entries.All() {
		pairs = append(pairs, fmt.Sprintf("%s=%s", key, value))
	}
	return strings.Join(pairs, "; ")
}

// rules returns the lines of a pattern table that is written as "/a/ OK; /b/ REJECT".
func rules(text string) *packed.Table {
	return linesOf([]byte(strings.ReplaceAll(text, "; ", "\n") + "\n"))
}

func formatRules(lines *packed.Table) string {
	return strings.ReplaceAll(strings.TrimSpace(string(textOf(lines))), "\n", "; ")
}

func leftOutKeys(result Result) string {
	var keys []string
	for _, left := range result.LeftOut {
		keys = append(keys, fmt.Sprintf("%s=%s (%s)", left.Key, left.Value.Text, left.Reason))
	}
	return strings.Join(keys, "; ")
}

// changed returns a change of the history. An empty text is a missing key.
func changed(author Author, before, after string) Change {
	return Change{Author: author, Before: Value{Exists: before != "", Text: before}, After: Value{Exists: after != "", Text: after}}
}

// TestMerge_Keys ensures that the later edit wins, that a list is merged by member, and that only the two kinds of edits are left out.
func TestMerge_Keys(t *testing.T) {
	for name, test := range map[string]struct {
		base, version, table, oldText string
		history                       []Change // of the key k
		want, wantLeftOut             string
	}{
		"no edit":               {base: "k=a", version: "k=a", table: "j=x; k=b", want: "j=x; k=b"},
		"over a put":            {base: "k=a", version: "k=c", table: "k=b", want: "k=c"},
		"over a deletion":       {base: "k=a", version: "k=c", table: "", want: "k=c"},
		"deletion of a put":     {base: "k=a", version: "", table: "k=b", want: ""},
		"addition over a put":   {base: "", version: "k=a", table: "k=b", want: "k=a"},
		"list":                  {base: "k=a, x", version: "k=a, b", table: "k=a, x, c", want: "k=a, c, b"},
		"list, order":           {base: "k=a, b", version: "k=b,a", table: "k=a, b", want: "k=b,a"},
		"list, already there":   {base: "k=a", version: "k=a, b", table: "k=B, c, a", want: "k=B, c, a"},
		"list, removed member":  {base: "k=a, b", version: "k=a, b, c", table: "k=a", want: "k=a, c"},
		"list, key lost":        {base: "k=a, b", version: "k=a, c", table: "", want: "k=a, c"},
		"list, nothing remains": {base: "k=a, b", version: "k=a", table: "k=b", want: "k=a"},
		"list, commands": {
			base:    `k=a, "|/bin/x -A"`,
			version: `k=a, "|/bin/x -a", :include:/etc/list, \a`,
			table:   `k=a, "|/bin/x -A", :include:/etc/other, Carol <c@example.com>`,
			want:    `k=a, :include:/etc/other, Carol <c@example.com>, "|/bin/x -a", :include:/etc/list, \a`,
		},

		"old text lacks it":     {base: "k=a", version: "n=1", table: "k=a", oldText: "o=1", want: "k=a; n=1", wantLeftOut: "k= (old_text)"},
		"old text contradicts":  {base: "k=a", version: "k=o", table: "k=a", oldText: "k=o", want: "k=a", wantLeftOut: "k=o (old_text)"},
		"old text, new value":   {base: "k=a", version: "k=n", table: "k=a", oldText: "k=o", want: "k=n"},
		"old text has one more": {base: "", version: "k=o", table: "", oldText: "k=o", want: "k=o"},

		"late": {
			version: "k=a", history: []Change{changed(OtherFile, "", "a"), changed(Person, "a", "")},
			wantLeftOut: "k=a (late_deployment)",
		},
		"late deletion, after an import": {
			base: "k=a", table: "k=b", history: []Change{changed(Import, "a", ""), changed(Person, "", "b")},
			want: "k=b", wantLeftOut: "k= (late_deployment)",
		},
		"taken back by a file": {
			version: "k=a", history: []Change{changed(OtherFile, "", "a"), changed(OtherFile, "a", "")},
			want: "k=a",
		},
		"put before, and deleted": {
			version: "k=a", history: []Change{changed(Person, "", "a"), changed(Person, "a", "")},
			want: "k=a",
		},
		"another value than deployed": {
			version: "k=b", history: []Change{changed(OtherFile, "", "a"), changed(Person, "a", "")},
			want: "k=b",
		},
		"own file is past it": {
			base: "k=b", version: "k=a", table: "k=c",
			history: []Change{changed(OtherFile, "", "a"), changed(OwnFile, "a", "b"), changed(Person, "b", "c")},
			want:    "k=a",
		},
		"late member, and a new one": {
			base: "k=a", version: "k=a, b, n", table: "k=a, c",
			history: []Change{changed(OtherFile, "a, c", "a, c, b"), changed(Person, "a, c, b", "a, c")},
			want:    "k=a, c, n", wantLeftOut: "k=a, c, b, n (late_deployment)",
		},
		"late removal of a member": {
			base: "k=a, b", version: "k=a", table: "k=a, b",
			history: []Change{changed(OtherFile, "a, b", "a"), changed(Person, "a", "a, b")},
			want:    "k=a, b", wantLeftOut: "k=a (late_deployment)",
		},
		"late member of a deleted list": {
			base: "k=a", version: "k=a, b",
			history:     []Change{changed(OtherFile, "a", "a, b"), changed(Person, "a, b", "")},
			wantLeftOut: "k=a, b (late_deployment)",
		},
	} {
		in := Input{
			TableType:   dict.TypeHash,
			HasLists:    true,
			Base:        pairs(test.base),
			Version:     pairs(test.version),
			Table:       pairs(test.table),
			ReadHistory: func([]string) History { return History{"k": test.history} },
		}
		if test.oldText != "" {
			in.OldText = pairs(test.oldText)
		}
		result := Merge(in)
		if got := format(result.Entries); got != test.want {
			t.Errorf("%s: the table is %q, want %q", name, got, test.want)
		}
		if got := leftOutKeys(result); got != test.wantLeftOut {
			t.Errorf("%s: left out %q, want %q", name, got, test.wantLeftOut)
		}
	}
}

// TestMerge_NoLists ensures that the words of an access rule are no members.
func TestMerge_NoLists(t *testing.T) {
	in := Input{TableType: dict.TypeHash, Base: pairs("k=REJECT spam"), Version: pairs("k=REJECT go away"), Table: pairs("k=OK")}
	if got := format(Merge(in).Entries); got != "k=REJECT go away" {
		t.Errorf("the table is %q", got)
	}
}

// TestMerge_OldTextOnce ensures that only the first edit of a key is in doubt, and that the old text ends with the last such key.
func TestMerge_OldTextOnce(t *testing.T) {
	in := Input{TableType: dict.TypeHash, Base: pairs("a=1; j=1; k=1"), Table: pairs("a=1; j=1; k=1"), OldText: pairs("a=1")}
	for _, step := range []struct{ version, want string }{
		{version: "a=1; j=1", want: "a=1; j=1; k=1"},
		{version: "a=1; j=1; k=1", want: "a=1; j=1; k=1"},
		{version: "a=1; j=1", want: "a=1; j=1"},
		{version: "a=1", want: "a=1; j=1"},
	} {
		in.Version = pairs(step.version)
		result := Merge(in)
		if got := format(result.Entries); got != step.want {
			t.Fatalf("after %q, the table is %q, want %q", step.version, got, step.want)
		}
		in = Input{TableType: in.TableType, Base: in.Version, Table: result.Entries, OldText: result.OldText}
	}
	if in.OldText != nil {
		t.Errorf("the old text is still %q", format(in.OldText))
	}
}

// TestMerge_Rules ensures that the file wins a rule that both sides have changed, and that the other rules of the table stay.
func TestMerge_Rules(t *testing.T) {
	for name, test := range map[string]struct {
		base, version, table string
		history              []Change // of the rule /k/
		want, wantLeftOut    string
	}{
		"both changed":     {base: "/k/ OK", version: "/k/ HOLD", table: "/j/ OK; /k/ REJECT", want: "/j/ OK; /k/ HOLD"},
		"table deleted it": {base: "/j/ OK; /k/ OK", version: "/j/ OK; /k/ HOLD", table: "/j/ OK", want: "/j/ OK; /k/ HOLD"},
		"file deleted it":  {base: "/j/ OK; /k/ OK", version: "/j/ OK", table: "/j/ OK; /k/ HOLD", want: "/j/ OK"},
		"new patterns":     {base: "/j/ OK; /k/ OK", version: "/^j/ OK; /^k/ OK", table: "/j/ OK; /k/ OK", want: "/^j/ OK; /^k/ OK"},
		"moved":            {base: "/j/ OK; /k/ HOLD", version: "/k/ HOLD; /j/ OK", table: "/j/ OK; /k/ HOLD", want: "/k/ HOLD; /j/ OK"},
		"late": {
			base: "/j/ OK", version: "/j/ HOLD; /k/ OK", table: "/j/ OK",
			history: []Change{changed(OtherFile, "", "OK"), changed(Person, "OK", "")},
			want:    "/j/ HOLD", wantLeftOut: "/k/=OK (late_deployment)",
		},
	} {
		result := Merge(Input{
			TableType:   "regexp",
			HasLists:    true,
			Base:        rules(test.base),
			Version:     rules(test.version),
			Table:       rules(test.table),
			ReadHistory: func([]string) History { return History{"/k/": test.history} },
		})
		if got := formatRules(result.Entries); got != test.want {
			t.Errorf("%s: the table is %q, want %q", name, got, test.want)
		}
		if got := leftOutKeys(result); got != test.wantLeftOut {
			t.Errorf("%s: left out %q, want %q", name, got, test.wantLeftOut)
		}
		if reason := result.Hold(Evidence{}); reason != "" {
			t.Errorf("%s: held as %s", name, reason)
		}
	}
}

// TestMerge_UnorderedRules ensures that a rule without a certain place holds the version, and that forcing it loses no change of others.
func TestMerge_UnorderedRules(t *testing.T) {
	in := Input{
		TableType: "regexp",
		Base:      rules("/a/ OK; /b/ OK; /gone/ OK; /deleted/ OK"),
		Version:   rules("if /x/; /a/ OK; endif; /b/ OK; /deleted/ OK"),
		Table:     rules("# theirs; /new/ HOLD; /a/ OK; /b/ REJECT; /gone/ OK"),
	}
	result := Merge(in)
	if reason := result.Hold(Evidence{}); reason != api.HeldUnordered || result.Entries != in.Table {
		t.Errorf("held as %q, with the table %q", reason, formatRules(result.Entries))
	}
	const want = "if /x/; /a/ OK; endif; /b/ REJECT; /new/ HOLD"
	if got := formatRules(MergeInFileOrder(in).Entries); got != want {
		t.Errorf("the forced table is %q, want %q", got, want)
	}
}

// TestResult_Hold ensures that exactly the versions in the table of hold.go are held.
func TestResult_Hold(t *testing.T) {
	const four = "a=1; b=1; c=1; d=1"
	for name, test := range map[string]struct {
		base, version, table string
		text                 *packed.Table
		awaited              []string
		want                 api.HoldReason
	}{
		"only key":            {base: "a=1", table: "a=1"},
		"one key, no text":    {base: four, version: "a=1; b=1; c=1", table: four},
		"half":                {base: four, version: "a=1; b=1", table: four, text: pairs("a=1; b=1")},
		"most":                {base: four, version: "a=1; n=1; o=1; p=1", table: four, text: pairs("a=1"), want: api.HeldLostMost},
		"most, already gone":  {base: four, version: "a=1", table: "a=1; b=1"},
		"text has one":        {base: four, version: "a=1; b=1", table: four, text: pairs("d=1"), want: api.HeldTextHasKeys},
		"text cannot be read": {base: four, version: "a=1; b=1", table: four, want: api.HeldTextHasKeys},
		"revert":              {base: "a=1", version: "a=2", table: "a=1", awaited: []string{"mx2"}, want: api.HeldRevert},
	} {
		result := Merge(Input{TableType: dict.TypeHash, Base: pairs(test.base), Version: pairs(test.version), Table: pairs(test.table)})
		evidence := Evidence{ReadText: func() *packed.Table { return test.text }, AwaitedRelays: test.awaited}
		if got := result.Hold(evidence); got != test.want {
			t.Errorf("%s: held as %q, want %q", name, got, test.want)
		}
	}

	three := rules("/a/ OK; /b/ OK; /c/ OK")
	for version, want := range map[string]api.HoldReason{"/a/ OK": api.HeldLostMost, "/a/ OK; /x/ OK": ""} {
		result := Merge(Input{TableType: "regexp", Base: three, Version: rules(version), Table: three})
		if got := result.Hold(Evidence{}); got != want {
			t.Errorf("the rules %q are held as %q, want %q", version, got, want)
		}
	}
}

// TestAwaitedRelays ensures that a revert waits only for the relays that have had the later version, and have not gone back too.
func TestAwaitedRelays(t *testing.T) {
	others := map[string]Trail{
		"ahead":      {"old", "new", "newer"},
		"has both":   {"old", "new"},
		"lagging":    {"old"},
		"newcomer":   {"new"},
		"reverted":   Trail{"old", "new"}.With("old"),
		"skipped":    {"older", "new"},
		"unreadable": nil,
	}
	want := []string{"ahead", "has both", "newcomer", "skipped"}
	if got := AwaitedRelays("new", "old", Trail{"old", "new"}, others); !slices.Equal(got, want) {
		t.Errorf("a revert waits for %q", got)
	}
	undone := Trail{"old", "new"}.With("old")
	if got := AwaitedRelays("old", "new", undone, map[string]Trail{"untouched": {"old"}}); got != nil {
		t.Errorf("an edit that was taken back and is made again waits for %q", got)
	}
	if got := AwaitedRelays("new", "old", Trail{"new"}, others); got != nil {
		t.Errorf("a version that this relay has never had waits for %q", got)
	}

	if again := undone.With("old"); !slices.Equal(again, undone) {
		t.Errorf("an unchanged file extends its trail to %q", again)
	}

	var trail Trail
	for i := range 2 * maxTrailLength {
		trail = trail.With(fmt.Sprint(i))
	}
	if len(trail) != maxTrailLength || trail.lastIndex(fmt.Sprint(2*maxTrailLength-1)) != maxTrailLength-1 {
		t.Errorf("a long trail is %q", trail)
	}
}
