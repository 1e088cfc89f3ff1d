package describe

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// redirect says that the mail for an address no longer goes to the recipients in from, but to the recipients in to. Both lists are
// separated by spaces, and may be empty.
func redirect(from, to string) api.Shift {
	return api.Shift{Loses: strings.Fields(from), Gains: strings.Fields(to), Recipients: strings.Fields(to)}
}

// TestEffects ensures that a sentence about a gain or a loss starts with the recipients, and that recipients with the same gain or loss
// share one sentence. An effect with SameAs repeats another effect in a second domain, and must add only "also in DOMAIN".
func TestEffects(t *testing.T) {
	now := time.Date(2027, time.January, 4, 12, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		effects []api.Effect
		want    []string
	}{
		"same effect": {
			effects: []api.Effect{
				{Address: "a@x", Now: redirect("ann@x", "bob@x cy@x")},
				{Address: "a@y", Now: redirect("ann@x", "bob@x cy@x"), SameAs: "a@x"},
				{Address: "b@x", Now: redirect("", "bob@x cy@x")},
			},
			want: []string{
				"bob@x and cy@x would get the mail for a@x and b@x (some also in y).",
				"ann@x would no longer get the mail for a@x (also in y).",
			},
		},
		"different effects": {
			effects: []api.Effect{{Address: "a@x", Now: redirect("", "cy@x")}, {Address: "b@x", Now: redirect("", "bob@x cy@x")}},
			want:    []string{"cy@x would get the mail for a@x and b@x.", "bob@x would get the mail for b@x."},
		},
		"temporary": {
			effects: []api.Effect{
				{Address: "a@x", Now: redirect("", "bob@x"), AfterExpiry: new(redirect("", "cy@x")), Expires: now.AddDate(0, 0, 7)},
				{Address: "b@x", Now: redirect("", "bob@x"), AfterExpiry: &api.Shift{}, Expires: now.AddDate(0, 0, 8)},
			},
			want: []string{
				"bob@x would get the mail for a@x, until 11 Jan 12:00.",
				"bob@x would get the mail for b@x, until 12 Jan 12:00.",
				"cy@x would get the mail for a@x, from 11 Jan 12:00.",
			},
		},
		"temporary, without a time": {
			effects: []api.Effect{{Address: "a@x", Now: redirect("ann@x", "bob@x"), AfterExpiry: new(redirect("ann@x", "cy@x"))}},
			want: []string{
				"bob@x would get the mail for a@x, until a temporary entry expires.",
				"cy@x would get the mail for a@x, once a temporary entry has expired.",
				"ann@x would no longer get the mail for a@x.",
			},
		},
		"last recipient": {
			effects: []api.Effect{{Address: "a@x", Now: redirect("ann@x", "")}},
			want:    []string{"ann@x would no longer get the mail for a@x.", "Nobody would get the mail for a@x."},
		},
		"own mail": {
			effects: []api.Effect{{Address: "ann@x", Now: redirect("ann@x", "bob@x")}},
			want:    []string{"bob@x would get the mail for ann@x.", "ann@x would no longer get their own mail."},
		},
		"alias domain": {
			effects: []api.Effect{{Address: "@y", Now: redirect("", "@x")}},
			want:    []string{"The mail for any unlisted address in y would go to the same name in x."},
		},
		"end of an alias domain": {
			effects: []api.Effect{{Address: "@y", Now: redirect("@x", "ann@x")}},
			want: []string{
				"ann@x would get the mail for any unlisted address in y.",
				"The mail for any unlisted address in y would no longer go to the same name in x.",
			},
		},
		"end of a temporary entry": {
			effects: []api.Effect{{Address: "a@x", Now: redirect("bob@x", "cy@x"), AfterExpiry: &api.Shift{Recipients: []string{"cy@x"}}}},
			want:    []string{"cy@x would get the mail for a@x.", "bob@x would no longer get the mail for a@x."},
		},
		"cautions": {
			effects: []api.Effect{{Address: "a@x", Unknown: true}, {Address: "x", Caution: api.BlocksDomain}},
			want: []string{
				"This would block the hosted domain x.",
				"It is not known who would get the mail for a@x, because a table cannot be read.",
			},
		},
	} {
		if got := Effects(api.Preview{Effects: test.effects}, now); !slices.Equal(got, test.want) {
			t.Errorf("%s:\ngot  %q\nwant %q", name, got, test.want)
		}
	}
}

// TestEffects_Many passes 25 addresses from ann@x to 25 different people. Effects must describe only the first maxSentences (10) people,
// list only the first maxNamed (10) addresses of ann@x, and count the other 15 of each. If the time has run out,
// those counts are lower bounds.
func TestEffects_Many(t *testing.T) {
	var effects []api.Effect
	for i := range 25 {
		effects = append(effects, api.Effect{Address: fmt.Sprintf("a%02d@x", i), Now: redirect("ann@x", fmt.Sprintf("user%02d@x", i))})
	}
	got := Effects(api.Preview{Effects: effects}, time.Now())
	const describedGains = 10
	if len(got) != describedGains+2 {
		t.Fatalf("got %q, want %d gains, a count of the other gains, and one loss", got, describedGains)
	}
	otherGains, loss := got[describedGains], got[describedGains+1]
	if !strings.HasPrefix(otherGains, "15 more recipients would get") {
		t.Errorf("got %q, want a count of 15 recipients", otherGains)
	}
	if !strings.HasSuffix(loss, "a09@x and 15 more.") {
		t.Errorf("got %q, want 10 addresses and a count of 15", loss)
	}

	partial := strings.Join(Effects(api.Preview{Effects: effects, MoreEffects: true}, time.Now()), " ")
	for _, want := range []string{"At least 15 more recipients", "a09@x and at least 15 more.", "Not all addresses were traced"} {
		if !strings.Contains(partial, want) {
			t.Errorf("got %q, want %q in it", partial, want)
		}
	}
}

// TestPrintPreview ensures that the result comes first, that equal routes are joined and unchanged ones left out, and that keys are aligned.
func TestPrintPreview(t *testing.T) {
	longKey := strings.Repeat("k", maxKeyColumn) + "@x"
	preview := api.Preview{
		Effects: []api.Effect{{Address: "a@x", Now: redirect("", "bob@x")}},
		Routes: []api.PreviewRoute{
			{Address: "a@x", Before: "Rejected: a@x is unknown.", After: "Accepted for a@x and handed over."},
			{Address: "same@x", Before: "Accepted.", After: "Accepted."},
			{Address: "b@x", Before: "Rejected: b@x is unknown.", After: "Accepted for b@x and handed over."},
		},
		Entries: []api.PreviewEntry{
			{Table: "t", EntryChange: api.EntryChange{Key: "a@x", New: new("bob@x"), NewNote: "new"}},
			{Table: "t", EntryChange: api.EntryChange{Key: longKey, Old: new("two\nlines")}},
			{Table: "u", EntryChange: api.EntryChange{Key: "team@x", Old: new("ann@x"), New: new("bob@x")}},
		},
		MoreEntries: 1200,
	}
	var out strings.Builder
	PrintPreview(screen.New(nil, &out, nil), []string{"This would do it."}, preview)
	want := `This would do it.
bob@x would get the mail for a@x.

Mail for a@x and b@x:
  before  Rejected: it is unknown.
  after   Accepted and handed over.

Entries of t:
  ` + longKey + `
          delete  "two\nlines"
  a@x     add     bob@x (note: new)
Entries of u:
  team@x  change  ann@x -> bob@x
1,200 more entries would change.

Nothing was changed, because this is a dry run.
`
	if out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
}

// printed returns the text of a preview.
func printed(preview api.Preview) string {
	var out strings.Builder
	PrintPreview(screen.New(nil, &out, nil), nil, preview)
	return out.String()
}

// TestPrintPreview_ManyEntries ensures that twenty entries are listed, that no deletion has to give way to another entry, and that the
// others are counted.
func TestPrintPreview_ManyEntries(t *testing.T) {
	deletion := func(key string) api.PreviewEntry {
		return api.PreviewEntry{Table: "t", EntryChange: api.EntryChange{Key: key, Old: new("ann@x")}}
	}
	preview := api.Preview{MoreEntries: 100, MoreDeletions: []api.PreviewEntry{deletion("z@x")}}
	for i := range 30 {
		added := api.EntryChange{Key: fmt.Sprintf("%02d@x", i), New: new("ann@x")}
		preview.Entries = append(preview.Entries, api.PreviewEntry{Table: "t", EntryChange: added})
	}
	preview.Entries = append(preview.Entries, deletion("y@x"))

	text := printed(preview)
	for _, want := range []string{
		"This would change 131 entries.",
		"Entries of t:\n  y@x   delete  ann@x\n  z@x   delete  ann@x\n  00@x  add ",
		"17@x  add     ann@x\n111 more entries would change.\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("got:\n%swant %q in it", text, want)
		}
	}
}

// TestPrintPreview_Sample ensures that the routes are called a sample if, and only if, an affected address has none.
func TestPrintPreview_Sample(t *testing.T) {
	routes := []api.PreviewRoute{{Address: "a@x", Before: "Rejected.", After: "Accepted."}}
	for name, test := range map[string]struct {
		preview  api.Preview
		isSample bool
	}{
		"the agent says so":  {preview: api.Preview{Routes: routes, MoreRoutes: true}, isSample: true},
		"a list is affected": {preview: api.Preview{Routes: routes, Effects: []api.Effect{{Address: "list@x"}}}, isSample: true},
		"a twin is affected": {preview: api.Preview{Routes: routes, Effects: []api.Effect{{Address: "a@y", SameAs: "a@x"}}}},
		"no route changes":   {preview: api.Preview{MoreRoutes: true}},
	} {
		if text := printed(test.preview); strings.Contains(text, "sample") != test.isSample {
			t.Errorf("%s: got:\n%s", name, text)
		}
	}
}
