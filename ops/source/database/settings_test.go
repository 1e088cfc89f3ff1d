package database

import (
	"maps"
	"slices"
	"testing"
	"time"

	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
)

func sourceTable(t *testing.T, table, setting string) sourcesync.Table {
	t.Helper()
	from, err := source.Parse(setting)
	if err != nil {
		t.Fatal(err)
	}
	return sourcesync.Table{Table: table, Setting: setting, Source: from}
}

// TestSettings_Originals ensures that Postfix's lookups go to the server of a source only if a migration has defined that source, and the
// operator has neither replaced it nor set no_confirmation.
func TestSettings_Originals(t *testing.T) {
	aliases := sourceTable(t, "aliases", "mysql:/aliases.cf.postraft")
	boxes := sourceTable(t, "boxes", "mysql:/boxes.cf.postraft")
	own := sourceTable(t, "own", "mysql:/own.cf")
	settings := Settings{
		Sources:           []sourcesync.Table{aliases, boxes, sourceTable(t, "replaced", "mysql:/other.cf"), own},
		ListedInAdoptFile: []sourcesync.Table{aliases, boxes, sourceTable(t, "replaced", "mysql:/replaced.cf.postraft")},
	}
	for _, test := range []struct {
		noConfirmation []string
		want           []string
		wantNotes      int
	}{
		{want: []string{"aliases", "boxes"}},
		{noConfirmation: []string{"boxes"}, want: []string{"aliases"}},
		{noConfirmation: []string{AllTables}},
		{noConfirmation: []string{"own"}, want: []string{"aliases", "boxes"}, wantNotes: 1},
	} {
		settings.NoConfirmation = test.noConfirmation
		got := slices.Sorted(maps.Keys(settings.sourcesWithOriginals(nil)))
		if notes := settings.noConfirmationNotes(); !slices.Equal(got, test.want) || len(notes) != test.wantNotes {
			t.Errorf("%+v: got %v and the notes %q", test, got, notes)
		}
	}
}

// TestSettings_Intervals ensures that the most specific interval counts, and that only a database without any gets an adaptive one.
func TestSettings_Intervals(t *testing.T) {
	general := Interval{Every: time.Hour}
	for _, test := range []struct {
		source       string
		intervals    []Interval
		want         time.Duration
		wantAdaptive bool
	}{
		{source: "mysql:/t.cf", want: sourcesync.DefaultInterval, wantAdaptive: true},
		{source: "fallback:mysql:/t.cf", want: sourcesync.DefaultInterval, wantAdaptive: true},
		{source: "command:/bin/true", want: sourcesync.DefaultInterval},
		{source: "mysql:/t.cf", intervals: []Interval{general, {Table: "other", Every: time.Second}}, want: time.Hour},
		{source: "mysql:/t.cf", intervals: []Interval{{Table: "t", Every: time.Second}, general}, want: time.Second},
	} {
		settings := Settings{Sources: []sourcesync.Table{sourceTable(t, "t", test.source)}, Intervals: test.intervals}
		if got := settings.sourceTables(nil)[0]; got.Every != test.want || got.IsAdaptive != test.wantAdaptive {
			t.Errorf("%+v: got %v, adaptive: %t", test, got.Every, got.IsAdaptive)
		}
	}
}
