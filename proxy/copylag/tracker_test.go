package copylag_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/proxy/copylag"
)

const table = "alias"

// at returns a time, in seconds after the start of a test.
func at(seconds int) time.Time {
	return time.Date(2027, time.January, 8, 10, 0, seconds, 0, time.UTC)
}

// An agent is a Tracker whose syncs a test controls. At first they fail.
type agent struct {
	*copylag.Tracker
	state copylag.SyncState
}

func newAgent() *agent {
	a := &agent{state: copylag.Failing}
	a.Tracker = copylag.NewTracker(func(string) copylag.SyncState { return a.state })
	return a
}

func (a *agent) setState(state copylag.SyncState) {
	a.state = state
	a.UpdateSyncState(table)
}

// answer reports an answer as package failover does.
func answer(tracker *copylag.Tracker, seconds int, difference copylag.Difference) {
	if tracker.NeedsAnswers(table) {
		tracker.NoteAnswer(table, at(seconds), difference)
	}
}

func wantCause(t *testing.T, tracker *copylag.Tracker, want copylag.Cause) {
	t.Helper()
	if record := tracker.Record(table); record.Cause() != want {
		t.Errorf("the cause is %v, want %v: %+v", record.Cause(), want, record)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFile(t *testing.T) *os.File {
	file, err := os.Create(filepath.Join(t.TempDir(), copylag.FileName))
	must(t, err)
	t.Cleanup(func() { file.Close() })
	return file
}

func startStandby(t *testing.T, file *os.File) *copylag.Tracker {
	tracker := copylag.NewStandbyTracker()
	must(t, tracker.Load(file))
	return tracker
}

// TestTracker_TwoMinutes ensures that only the time counts in which the server has answered, and only for the table that it has answered.
func TestTracker_TwoMinutes(t *testing.T) {
	a := newAgent()
	answer(a.Tracker, 0, copylag.NoDifference)
	answer(a.Tracker, 90, copylag.NoDifference)
	answer(a.Tracker, 10, copylag.NoDifference) // This reply was slow.
	a.NoteFailure(table, at(85))                // So was this failure.
	answer(a.Tracker, 3600, copylag.NoDifference)
	answer(a.Tracker, 3629, copylag.NoDifference)
	wantCause(t, a.Tracker, copylag.NotBehind)

	answer(a.Tracker, 3630, copylag.NoDifference)
	wantCause(t, a.Tracker, copylag.KeptAnswering)
	if a.Record("mailbox").IsBehind() {
		t.Error("another table is behind too")
	}
	select {
	case <-a.FellBehind():
	default:
		t.Error("nobody is told to save the finding")
	}
}

// TestTracker_SyncStates ensures which evidence counts in each state of the syncs, and which survives a change of that state.
func TestTracker_SyncStates(t *testing.T) {
	evidence := map[copylag.Cause]func(*copylag.Tracker){
		copylag.PrivilegeDenied: func(tracker *copylag.Tracker) { tracker.NoteDenial(table) },
		copylag.KeyChanged:      func(tracker *copylag.Tracker) { answer(tracker, 0, copylag.ChangedKey) },
		copylag.KeyDeleted:      func(tracker *copylag.Tracker) { answer(tracker, 0, copylag.DeletedKey) },
		copylag.KeptAnswering: func(tracker *copylag.Tracker) {
			answer(tracker, 0, copylag.DeletedKey)
			answer(tracker, 120, copylag.NoDifference)
		},
	}
	for cause, collect := range evidence {
		a := newAgent()
		for _, state := range []copylag.SyncState{copylag.Held, copylag.Working} {
			a.setState(state)
			collect(a.Tracker)
			wantCause(t, a.Tracker, copylag.NotBehind)
		}

		a.setState(copylag.Failing)
		collect(a.Tracker)
		a.setState(copylag.Failing)
		wantCause(t, a.Tracker, cause)

		a.setState(copylag.Held)
		if cause == copylag.KeyDeleted {
			wantCause(t, a.Tracker, copylag.NotBehind)
		} else {
			wantCause(t, a.Tracker, cause)
		}

		a.setState(copylag.Working)
		wantCause(t, a.Tracker, copylag.NotBehind)
	}
}

// TestTracker_SyncRestartsCount ensures that short failures of the syncs do not add up.
func TestTracker_SyncRestartsCount(t *testing.T) {
	a := newAgent()
	for round := range 3 {
		a.setState(copylag.Failing)
		answer(a.Tracker, 1000*round, copylag.NoDifference)
		answer(a.Tracker, 1000*round+100, copylag.NoDifference)
		wantCause(t, a.Tracker, copylag.NotBehind)
		a.setState(copylag.Working)
	}
}

// TestFile_PassesOn ensures that the two minutes continue from an agent through two front ends, and that the next agent knows the result.
func TestFile_PassesOn(t *testing.T) {
	file := newFile(t)
	first := newAgent()
	first.NoteSync(table, at(-5))
	answer(first.Tracker, 0, copylag.NoDifference)
	answer(first.Tracker, 40, copylag.NoDifference)
	must(t, first.Save(file))
	for _, seconds := range []int{80, 120} {
		standby := startStandby(t, file)
		wantCause(t, standby, copylag.NotBehind)
		answer(standby, seconds, copylag.NoDifference)
		must(t, standby.Save(file))
	}

	next := newAgent()
	must(t, next.Load(file))
	wantCause(t, next.Tracker, copylag.KeptAnswering)
	if got := next.Record(table).LastSync; !got.Equal(at(-5)) {
		t.Errorf("the last sync was at %v", got)
	}
}

// TestFile_TwoProcesses ensures that a running agent learns from a front end, and that its sync ends the lag only for newer copies.
func TestFile_TwoProcesses(t *testing.T) {
	file := newFile(t)
	a := newAgent()
	standby := startStandby(t, file)
	answer(standby, 0, copylag.ChangedKey)
	must(t, standby.Save(file))
	must(t, a.Save(file))
	wantCause(t, a.Tracker, copylag.KeyChanged)

	a.setState(copylag.Working)
	must(t, a.Save(file))
	must(t, standby.Save(file))
	wantCause(t, standby, copylag.KeyChanged)
	wantCause(t, startStandby(t, file), copylag.NotBehind)
	must(t, a.Save(file))
	wantCause(t, a.Tracker, copylag.NotBehind)
}

// TestTracker_HeldTable ensures that a copy which was held on purpose survives a standby and a short failure of the syncs, but no long one.
func TestTracker_HeldTable(t *testing.T) {
	file := newFile(t)
	a := newAgent()
	a.setState(copylag.Held)
	a.setState(copylag.Failing)
	answer(a.Tracker, 0, copylag.ChangedKey)
	wantCause(t, a.Tracker, copylag.NotBehind)
	must(t, a.Save(file))
	if startStandby(t, file).NeedsAnswers(table) {
		t.Error("on standby, the answers for a held table count")
	}

	answer(a.Tracker, 120, copylag.NoDifference)
	must(t, a.Save(file))
	wantCause(t, startStandby(t, file), copylag.KeptAnswering)

	a.setState(copylag.Working)
	must(t, a.Save(file))
	if !startStandby(t, file).NeedsAnswers(table) {
		t.Error("on standby, the answers do not count although the table is no longer held")
	}
}

// TestFile_Damaged ensures that a damaged file is no error, and is repaired.
func TestFile_Damaged(t *testing.T) {
	for _, content := range []string{"null\n", `{"alias":{"denied":tr`, string(make([]byte, 4096))} {
		file := newFile(t)
		_, err := file.WriteString(content)
		must(t, err)
		standby := startStandby(t, file)
		wantCause(t, standby, copylag.NotBehind)
		answer(standby, 0, copylag.ChangedKey)
		must(t, standby.Save(file))
		wantCause(t, startStandby(t, file), copylag.KeyChanged)
	}
}

// TestTracker_ForgetDenial ensures that a forgotten denial does not return from the file, and that other evidence remains.
func TestTracker_ForgetDenial(t *testing.T) {
	for difference, want := range map[copylag.Difference]copylag.Cause{
		copylag.NoDifference: copylag.NotBehind,
		copylag.ChangedKey:   copylag.KeyChanged,
	} {
		file := newFile(t)
		a := newAgent()
		answer(a.Tracker, 0, difference)
		a.NoteDenial(table)
		must(t, a.Save(file))
		a.ForgetDenial(table)
		must(t, a.Save(file))
		wantCause(t, a.Tracker, want)
		wantCause(t, startStandby(t, file), want)
	}
}

func (a *agent) compare(seconds int, finding copylag.Finding) {
	a.NoteComparison(table, copylag.Comparison{Began: at(seconds), Version: 7, Finding: finding})
}

// TestComparison_SuspendsUptimeLimit ensures that no time counts while comparisons succeed, and that it does once they fail.
func TestComparison_SuspendsUptimeLimit(t *testing.T) {
	for _, finding := range []copylag.Finding{copylag.FoundEqual, copylag.FoundNothingYet, copylag.FoundLag} {
		a := newAgent()
		answer(a.Tracker, 0, copylag.NoDifference)
		a.compare(30, finding)
		answer(a.Tracker, 31, copylag.NoDifference)
		answer(a.Tracker, 3000, copylag.NoDifference)
		a.StopComparing(table)
		answer(a.Tracker, 3600, copylag.NoDifference)
		answer(a.Tracker, 3719, copylag.NoDifference)
		wantCause(t, a.Tracker, copylag.NotBehind)
		answer(a.Tracker, 3720, copylag.NoDifference)
		wantCause(t, a.Tracker, copylag.KeptAnswering)
	}
}

// TestComparison_Findings ensures what each finding makes of a difference that Postfix has seen at second 10.
func TestComparison_Findings(t *testing.T) {
	for _, test := range []struct {
		seen    copylag.Difference
		began   int
		finding copylag.Finding
		want    copylag.Cause
	}{
		{seen: copylag.NoDifference, began: 11, finding: copylag.FoundChange, want: copylag.KeyChanged},
		{seen: copylag.NoDifference, began: 11, finding: copylag.FoundDeletion, want: copylag.KeyDeleted},
		{seen: copylag.ChangedKey, began: 11, finding: copylag.FoundEqual, want: copylag.NotBehind},
		{seen: copylag.ChangedKey, began: 9, finding: copylag.FoundEqual, want: copylag.KeyChanged},
		{seen: copylag.ChangedKey, began: 11, finding: copylag.FoundNothingYet, want: copylag.KeyChanged},
		{seen: copylag.ChangedKey, began: 11, finding: copylag.FoundEmptied, want: copylag.KeyChanged},
		{seen: copylag.DeletedKey, began: 11, finding: copylag.FoundEmptied, want: copylag.NotBehind},
		{seen: copylag.DeletedKey, began: 11, finding: copylag.FoundLag, want: copylag.KeyDeleted},
	} {
		a := newAgent()
		a.compare(0, copylag.FoundEqual)
		answer(a.Tracker, 10, test.seen)
		a.compare(test.began, test.finding)
		if got := a.Record(table).Cause(); got != test.want {
			t.Errorf("%+v: the cause is %v", test, got)
		}
	}
}

func newAgentWithVersion(version uint64) *agent {
	a := newAgent()
	a.UseVersions(func(string) uint64 { return version })
	return a
}

// TestSighting ensures that only an own difference is published, and that it counts for the same and older versions of the copy.
func TestSighting(t *testing.T) {
	witness := newAgentWithVersion(7)
	answer(witness.Tracker, 0, copylag.NoDifference)
	answer(witness.Tracker, 120, copylag.NoDifference)
	witness.NoteDenial(table)
	if sighting, exists := witness.Sighting(table); exists {
		t.Errorf("without a difference, %+v is published", sighting)
	}

	answer(witness.Tracker, 130, copylag.ChangedKey)
	witness.NoteWithheldAnswers(table, 7, 8)
	witness.NoteWithheldAnswers(table, 9, 10) // A sync has written version 9.
	sighting, _ := witness.Sighting(table)
	for version, want := range map[uint64]copylag.Cause{6: copylag.KeyChanged, 8: copylag.KeyChanged, 9: copylag.NotBehind} {
		peer := newAgentWithVersion(version)
		peer.NoteSighting(table, sighting)
		wantCause(t, peer.Tracker, want)
		if repeated, exists := peer.Sighting(table); exists {
			t.Errorf("the peer publishes %+v", repeated)
		}
	}
}

// TestFile_OfRelease3 ensures that the evidence in a file of release 3.0.0 counts, until a comparison has refuted it.
func TestFile_OfRelease3(t *testing.T) {
	file := newFile(t)
	_, err := file.WriteString(`{"alias":{"last_sync":"2027-01-08T09:00:00Z","generation":3,"answer_time":121000000000,` +
		`"last_answer":"2027-01-08T09:05:00Z","changed_key":true}}` + "\n")
	must(t, err)
	a := newAgent()
	must(t, a.Load(file))
	wantCause(t, a.Tracker, copylag.KeptAnswering)
	a.compare(0, copylag.FoundEqual)
	must(t, a.Save(file))
	wantCause(t, startStandby(t, file), copylag.NotBehind)
}
