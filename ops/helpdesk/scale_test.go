package helpdesk

// These tests and benchmarks run the tasks of the help desk for a person whom every entry of a large table concerns.

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"syscall"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// popular is the address to which every alias delivers.
const popular = "ann@example.com"

// A shape describes a table of aliases whose entries all have the same value.
type shape struct {
	name      string
	keyFormat string
	value     string
}

// nicknames is the shape in which each entry is another address of the same person.
func nicknames() shape {
	return shape{name: "nicknames", keyFormat: "alias%06d@example.com", value: popular}
}

func shapes() []shape {
	return []shape{
		nicknames(),
		{name: "lists", keyFormat: "list%06d@example.com", value: popular + ", bob@example.com"},
		{name: "domains", keyFormat: "postmaster@d%06d.example", value: popular},
	}
}

// deskWithAliases returns a Desk whose table "aliases" has a number of entries in one shape.
func deskWithAliases(t testing.TB, s shape, entries int) *Desk {
	desk, svc := newDesk(t)
	opstest.Import(t, svc.Node(), "aliases", func(yield func(key, value []byte) bool) {
		for i := range entries {
			if !yield(fmt.Appendf(nil, s.keyFormat, i), []byte(s.value)) {
				return
			}
		}
	})
	return desk
}

// onEachScan makes a directory call a function whenever it begins to read a whole table. A directory has two function fields
// that can do so: Containing searches all entries for a text, and WithPrefix lists all of them if its prefix is empty.
func onEachScan(directory *people.Directory, notify func()) {
	containing := directory.Containing
	directory.Containing = func(table, text string) iter.Seq2[[]byte, dict.Item] {
		notify()
		return containing(table, text)
	}
	withPrefix := directory.WithPrefix
	directory.WithPrefix = func(table, prefix string) iter.Seq2[[]byte, dict.Item] {
		if prefix == "" {
			notify()
		}
		return withPrefix(table, prefix)
	}
}

// TestFindMentions_Scans ensures that the number of passes over the tables does not depend on how many addresses a person has.
func TestFindMentions_Scans(t *testing.T) {
	t.Parallel()
	for _, shape := range shapes() {
		countScans := func(entries int) (scans int) {
			err := deskWithAliases(t, shape, entries).WithPeople(t.Context(), func(directory *people.Directory) error {
				onEachScan(directory, func() { scans++ })
				if found := len(directory.FindMentions(popular).Entries); found != entries {
					return fmt.Errorf("found %d of %d entries", found, entries)
				}
				return nil
			})
			if err != nil {
				t.Fatalf("%s: %v", shape.name, err)
			}
			return scans
		}
		if few, many := countScans(50), countScans(200); few != many {
			t.Errorf("%s: 50 entries take %d scans, and 200 take %d", shape.name, few, many)
		}
	}
}

// TestFindMentions_Nicknames ensures that a nickname is recognized in a list, however many unused ones the person has.
func TestFindMentions_Nicknames(t *testing.T) {
	t.Parallel()
	const count = 50
	desk := deskWithAliases(t, nicknames(), count)
	list := tables.Edit{Table: "aliases", Key: []byte("team@example.com"), Value: []byte("alias000007@example.com, bob@example.com")}
	opstest.Execute(t, desk.node, &tables.EditEntries{Edits: []tables.Edit{list}})
	removal := tables.Replacement{Old: popular, Remove: true, Force: true}
	result, err := desk.ReplacePerson(t.Context(), removal, service.WriteOptions{DryRun: true})
	if err != nil {
		t.Fatal(err)
	}
	changes := result.Replaced.Changes
	if len(changes) != count+1 {
		t.Errorf("there are %d changes, want one for each of %d nicknames, and one for the list", len(changes), count)
	}
	leavesOnlyBob := func(change tables.ReplacedEntry) bool {
		return change.Key == "team@example.com" && change.Value == "bob@example.com"
	}
	if !slices.ContainsFunc(changes, leavesOnlyBob) {
		t.Errorf("the nickname is not removed from the list: %+v", changes)
	}
}

// TestWithPeople_Cancel ensures that a search stops when its client has gone, and that its incomplete result is not taken for a success.
func TestWithPeople_Cancel(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var person people.Person
	err := deskWithAliases(t, nicknames(), 100).WithPeople(ctx, func(directory *people.Directory) error {
		onEachScan(directory, cancel)
		person = directory.Find(popular)
		return nil
	})
	if !api.HasKind(err, api.Retry) || len(person.Aliases) > 0 {
		t.Errorf("the search has found %d aliases, and returned %v", len(person.Aliases), err)
	}
}

// A task is what one page of the console computes.
type task struct {
	name string
	run  func(context.Context, *Desk) error
}

func tasks() []task {
	return []task{
		{name: "replace", run: previewReplacement},
		{name: "person", run: findPerson},
		{name: "rename", run: plan(people.NameChange{Address: popular, NewAddress: "anna@example.com"})},
		{name: "departure", run: plan(people.Departure{Address: popular, Outcome: people.Reject})},
	}
}

func previewReplacement(ctx context.Context, desk *Desk) error {
	_, err := desk.ReplacePerson(ctx, tables.Replacement{Old: popular, New: "carol@example.com"}, service.WriteOptions{DryRun: true})
	return err
}

func findPerson(ctx context.Context, desk *Desk) error {
	return desk.WithPeople(ctx, func(directory *people.Directory) error {
		directory.NestedLists(directory.Find(popular))
		return nil
	})
}

func plan(event people.Event) func(context.Context, *Desk) error {
	return func(ctx context.Context, desk *Desk) error {
		return desk.withPeopleWithin(ctx, time.Hour, func(directory *people.Directory) error {
			_, err := event.Plan(directory)
			return err
		})
	}
}

// BenchmarkTasks reports the processor time for each entry, which should not depend on the size of the table.
func BenchmarkTasks(b *testing.B) {
	for _, task := range tasks() {
		for _, shape := range shapes() {
			for _, entries := range []int{10_000, 100_000} {
				b.Run(fmt.Sprintf("%s/%s/%d", task.name, shape.name, entries), func(b *testing.B) {
					desk := deskWithAliases(b, shape, entries)
					before := cpuNanoseconds(b)
					for b.Loop() {
						if err := task.run(b.Context(), desk); err != nil {
							b.Fatal(err)
						}
					}
					b.ReportMetric(float64(cpuNanoseconds(b)-before)/float64(b.N*entries), "cpu-ns/entry")
				})
			}
		}
	}
}

func cpuNanoseconds(b *testing.B) int64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// TestReplace_TooLarge ensures that a replacement beyond its limit is refused for that reason, and before it needs any memory. A search for
// other spellings has no such limit, so it must end with the memory.
func TestReplace_TooLarge(t *testing.T) {
	t.Parallel()
	desk := deskWithAliases(t, nicknames(), tables.MaxEdits+1)
	exhausted := budget.New(budget.Config{Limit: 1})
	for old, want := range map[string]error{
		popular:             dict.ErrBadSource,
		"ann@other.example": budget.ErrExhausted,
	} {
		limited := New(desk.WithMemory(exhausted.NewReservation("")), desk.relays)
		replacement := tables.Replacement{Old: old, New: "bob@example.com"}
		if _, err := limited.Replace(t.Context(), replacement, service.WriteOptions{}); !errors.Is(err, want) {
			t.Errorf("Replace of %s: got %v, want %v", old, err, want)
		}
		if _, err := limited.ReplacePerson(t.Context(), replacement, service.WriteOptions{}); !errors.Is(err, want) {
			t.Errorf("ReplacePerson of %s: got %v, want %v", old, err, want)
		}
	}
}
