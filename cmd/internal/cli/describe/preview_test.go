package describe

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// moves returns a shift in which one recipient takes the place of another. Either may be empty.
func moves(from, to string) api.Shift {
	return api.Shift{Loses: strings.Fields(from), Gains: strings.Fields(to), Recipients: strings.Fields(to)}
}

// TestEffects ensures that people are the subject, and that equal effects share a sentence.
func TestEffects(t *testing.T) {
	for name, test := range map[string]struct {
		effects []api.Effect
		want    []string
	}{
		"same effect": {
			effects: []api.Effect{
				{Address: "a@x", Now: moves("ann@x", "bob@x cy@x")},
				{Address: "a@y", Now: moves("ann@x", "bob@x cy@x"), SameAs: "a@x"},
				{Address: "b@x", Now: moves("", "bob@x cy@x")},
			},
			want: []string{
				"bob@x and cy@x would get the mail for a@x and b@x (some also in y).",
				"ann@x would no longer get the mail for a@x (also in y).",
			},
		},
		"different effects": {
			effects: []api.Effect{{Address: "a@x", Now: moves("", "cy@x")}, {Address: "b@x", Now: moves("", "bob@x cy@x")}},
			want:    []string{"cy@x would get the mail for a@x and b@x.", "bob@x would get the mail for b@x."},
		},
		"temporary": {
			effects: []api.Effect{{Address: "a@x", Now: moves("ann@x", "bob@x"), AfterExpiry: new(moves("ann@x", "cy@x"))}},
			want: []string{
				"bob@x would get the mail for a@x, until a temporary entry expires.",
				"cy@x would get the mail for a@x, once a temporary entry has expired.",
				"ann@x would no longer get the mail for a@x.",
			},
		},
		"ending": {
			effects: []api.Effect{{Address: "a@x", Now: moves("ann@x", "")}},
			want:    []string{"ann@x would no longer get the mail for a@x.", "Nobody would get the mail for a@x."},
		},
		"own mail": {
			effects: []api.Effect{{Address: "ann@x", Now: moves("ann@x", "bob@x")}},
			want:    []string{"bob@x would get the mail for ann@x.", "ann@x would no longer get their own mail."},
		},
		"alias domain": {
			effects: []api.Effect{{Address: "@y", Now: moves("", "@x")}},
			want:    []string{"The same name in x would get the mail for any unlisted address in y."},
		},
		"cautions": {
			effects: []api.Effect{{Address: "a@x", Unknown: true}, {Address: "x", Caution: api.BlocksDomain}},
			want: []string{
				"This would block the hosted domain x.",
				"It is not known who would get the mail for a@x, because a table cannot be read.",
			},
		},
	} {
		if got := Effects(test.effects); !slices.Equal(got, test.want) {
			t.Errorf("%s:\ngot  %q\nwant %q", name, got, test.want)
		}
	}
}

// TestEffects_Many ensures that a large change counts what it does not name.
func TestEffects_Many(t *testing.T) {
	var effects []api.Effect
	for i := range 25 {
		effects = append(effects, api.Effect{Address: fmt.Sprintf("a%02d@x", i), Now: moves("ann@x", fmt.Sprintf("user%02d@x", i))})
	}
	got := Effects(effects)
	if len(got) != 12 || !strings.HasPrefix(got[10], "15 more recipients would get") || !strings.HasSuffix(got[11], "a09@x and 15 more.") {
		t.Errorf("got %q", got)
	}
}

// TestPrintPreview ensures that the result comes first, that equal routes are joined and unchanged ones left out, and that keys are aligned.
func TestPrintPreview(t *testing.T) {
	longKey := strings.Repeat("k", maxKeyColumn) + "@x"
	preview := api.Preview{
		Effects: []api.Effect{{Address: "a@x", Now: moves("", "bob@x")}},
		Routes: []api.PreviewRoute{
			{Address: "a@x", Before: "Rejected: a@x is unknown.", After: "Accepted."},
			{Address: "same@x", Before: "Accepted.", After: "Accepted."},
			{Address: "b@x", Before: "Rejected: b@x is unknown.", After: "Accepted."},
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
  after   Accepted.

Entries of t:
  a@x     add     bob@x (note: new)
  ` + longKey + `
          delete  "two\nlines"
Entries of u:
  team@x  change  ann@x -> bob@x
1,200 more entries would change.

Nothing was changed, because this is a dry run.
`
	if out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
}
