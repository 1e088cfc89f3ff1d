package hold_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/tables/hold"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func jail(number int) hold.Jail {
	return hold.Jail{Name: "sasl", Host: fmt.Sprint("mx", number)}
}

func ban(item dict.Item, number int, lasts time.Duration) dict.Item {
	return hold.Add(item, hold.Hold{Jail: jail(number), Until: now.Add(lasts), Value: []byte("REJECT")}, now)
}

func editNote(item dict.Item, note string) dict.Item {
	return hold.KeepHolders(item, item.WithNote(note))
}

// TestKeepHolders_Remark ensures that a person's text is kept wherever it was typed, also after a renewal and another jail's unban.
func TestKeepHolders_Remark(t *testing.T) {
	banned := ban(ban(dict.Item{}, 1, time.Hour), 2, dict.Day)
	remarked := editNote(banned, "ticket 1")
	tests := map[string]struct {
		item dict.Item
		note string
		want string
	}{
		"appended":  {banned, banned.Temporary.Note + " - ticket 1", "ticket 1"},
		"prepended": {banned, "ticket 1: " + banned.Temporary.Note, "ticket 1"},
		"replaced":  {remarked, `ask "Ann"`, `ask "Ann"`},
		"continued": {remarked, remarked.Temporary.Note + " closed", "ticket 1 closed"},
		"corrected": {remarked, strings.ReplaceAll(remarked.Temporary.Note, "ticket 1", "ticket 2"), "ticket 2"},
		"removed":   {remarked, "", ""},
	}
	for name, test := range tests {
		item := ban(editNote(test.item, test.note), 1, 2*time.Hour)
		item, lifted := hold.Lift(item, jail(2), now)
		if got, found := hold.Find(item, jail(1)); !lifted || !found || got.Remark != test.want {
			t.Errorf("%s: the note is %q, want the remark %q", name, item.Temporary.Note, test.want)
		}
	}
}

// TestKeepHolders_OwnValue ensures that a person can still replace a ban with a value that no jail lifts.
func TestKeepHolders_OwnValue(t *testing.T) {
	banned := ban(dict.Item{}, 1, time.Hour)
	for name, written := range map[string]dict.Item{
		"another expiry": banned.PutTemporary([]byte("REJECT"), now.Add(dict.Day)).WithNote("mine"),
		"another value":  banned.WithValue([]byte("OK")).WithNote("mine"),
		"permanent":      banned.Put([]byte("REJECT")).WithNote("mine"),
	} {
		if got := hold.KeepHolders(banned, written); !got.Equal(written) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// TestHolds_Random compares random bans, unbans and edits of the note with a model that ignores notes.
func TestHolds_Random(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	insertions := []string{"", `"`, "; ", " ticket 1", strings.Repeat("ü", dict.MaxNoteLen/2), "; jail sasl on mx1 until 2031-01-01T00:00:00Z"}
	var item dict.Item
	model := map[int]time.Duration{}
	for step := range 2000 {
		number := random.IntN(5)
		switch random.IntN(3) {
		case 0:
			lasts := time.Duration(1+random.IntN(9)) * time.Hour
			item = ban(item, number, lasts)
			model[number] = max(model[number], lasts)
		case 1:
			item, _ = hold.Lift(item, jail(number), now)
			delete(model, number)
		default:
			note := []rune(item.Temporary.Note)
			from := random.IntN(len(note) + 1)
			to := from + random.IntN(len(note)-from+1)
			item = editNote(item, string(note[:from])+insertions[random.IntN(len(insertions))]+string(note[to:]))
		}

		var longest time.Duration
		for _, lasts := range model {
			longest = max(longest, lasts)
		}
		if item.IsTemporary() != (longest > 0) || longest > 0 && item.Expires.Sub(now) != longest {
			t.Fatalf("step %d: %+v, want a ban for %v", step, item, longest)
		}
		if err := dict.CheckNote(item.Temporary.Note); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
	}
}

// TestKeepHolders_NoNewHolder ensures that no edit of its note hands a person's value to a jail, which could then lift it.
func TestKeepHolders_NoNewHolder(t *testing.T) {
	extended := ban(dict.Item{}, 1, time.Hour).PutTemporary([]byte("REJECT"), now.Add(dict.Day))
	for name, note := range map[string]string{
		"the date is corrected": "fail2ban: jail sasl on mx1 until 2030-01-02T00:00:00Z",
		"the date is deleted":   "fail2ban: jail sasl on mx1",
	} {
		item := editNote(extended, note)
		if _, lifted := hold.Lift(item, jail(1), now); lifted || !strings.Contains(item.Temporary.Note, "jail sasl on mx1") {
			t.Errorf("%s: lifted is %t, with the note %q", name, lifted, item.Temporary.Note)
		}
	}
}
