package master

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// smtpd(8) caches the results of trivial-rewrite(8), temporary failures included, so it can keep answering 451 after
// lookups work again. Only a restart of smtpd ends that at once. This file tracks whether a lookup has been deferred
// since the last reload of Postfix, so that the agent can advise one, unless it has restarted smtpd itself.

// maxDeferralRecord is more than the length of any record that DeferralFile.Record writes.
const maxDeferralRecord = 256

// A DeferralFile passes the time of the first deferred lookup from one front end to the next. It is safe for concurrent
// use.
//
// The file has one line: the configuration epoch of master(8), a space, and a Unix time. A line from another epoch is
// ignored, so a reload clears the record even if no front end is running.
type DeferralFile struct {
	epoch string

	mu    sync.Mutex // guards file and first
	file  *os.File   // nil if the record is kept in memory only
	first time.Time
}

// OpenDeferralFile opens or creates the file at path. The caller must close it. If the file is unusable, it returns the
// error together with a DeferralFile that keeps its record in memory.
func OpenDeferralFile(path string, status *Status) (*DeferralFile, error) {
	epoch, err := status.epoch()
	if err != nil {
		return &DeferralFile{}, err
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return &DeferralFile{}, err
	}
	return &DeferralFile{
		epoch: epoch,
		file:  file,
		first: readDeferral(file, epoch),
	}, nil
}

// readDeferral returns the recorded time, or zero unless there is a valid record of the given epoch.
func readDeferral(file io.Reader, epoch string) time.Time {
	var recordedEpoch string
	var seconds int64
	_, err := fmt.Fscanf(io.LimitReader(file, maxDeferralRecord), "%s %d\n", &recordedEpoch, &seconds)
	if err != nil || recordedEpoch != epoch {
		return time.Time{}
	}
	return time.Unix(seconds, 0)
}

// First returns when the first lookup since the last reload of Postfix was deferred, or zero if none was.
func (d *DeferralFile) First() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.first
}

// Record notes a deferred lookup. Only the first one of an epoch is written.
func (d *DeferralFile) Record(at time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.first.IsZero() {
		return nil
	}
	d.first = at
	if d.file == nil {
		return nil
	}
	// The rest of a longer line may remain after the newline, where readDeferral does not look.
	_, err := d.file.WriteAt(fmt.Appendf(nil, "%s %d\n", d.epoch, at.Unix()), 0)
	return err
}

// Close closes the file.
func (d *DeferralFile) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.file != nil {
		d.file.Close()
		d.file = nil
	}
}

// epoch returns a word that changes whenever Postfix starts or reloads. master(8) then creates a new status socket for
// each service, and passes that same socket to all processes of the service until the next reload.
func (s *Status) epoch() (string, error) {
	info, err := s.file.Stat()
	if err != nil {
		return "", fmt.Errorf("identify the status socket: %w", err)
	}
	return fmt.Sprintf("%d/%d", os.Getppid(), info.Sys().(*syscall.Stat_t).Ino), nil
}

// NoteDeferral records that the agent has deferred a lookup of this front end's service. It never blocks. The next
// heartbeat tells the front end.
func (f *FrontEnd) NoteDeferral() {
	now := time.Now()
	f.deferred.CompareAndSwap(nil, &now)
	f.lastDeferred.Store(&now)
}

// lastDeferral returns when the agent has last deferred a lookup of this front end, or zero if it has deferred none.
func (f *FrontEnd) lastDeferral() time.Time {
	noted := f.lastDeferred.Load()
	if noted == nil {
		return time.Time{}
	}
	return *noted
}

// noteLastDeferralLocked adds the last deferral of a front end to those of its instance, where it outlasts the front end.
func (f *FrontEnds) noteLastDeferralLocked(front *FrontEnd) {
	if front.Write {
		return
	}
	if f.lastDeferrals == nil {
		f.lastDeferrals = map[string]time.Time{}
	}
	times := []time.Time{f.lastDeferrals[front.ConfigDir], front.firstDeferral(), front.lastDeferral()}
	f.lastDeferrals[front.ConfigDir] = slices.MaxFunc(times, time.Time.Compare)
}

// firstDeferral returns when the first lookup since the last reload of Postfix was deferred, or zero if none was.
func (f *FrontEnd) firstDeferral() time.Time {
	if !f.FirstDeferral.IsZero() {
		return f.FirstDeferral
	}
	noted := f.deferred.Load()
	if noted == nil {
		return time.Time{}
	}
	return *noted
}

// A Deferral says that a Postfix instance has had lookups deferred since it last reloaded.
type Deferral struct {
	ConfigDir string    // of the instance
	First     time.Time // when the first lookup was deferred

	// Last is the latest deferral that the agent knows of. A front end that works without the agent records only its first one.
	Last time.Time
}

// Deferrals returns one element for each affected instance that has a connected front end, sorted by directory.
// Services that can write are left out, because smtpd(8) does not cache what they answer.
func (f *FrontEnds) Deferrals() []Deferral {
	f.mu.Lock()
	defer f.mu.Unlock()
	for front := range f.open {
		f.noteLastDeferralLocked(front)
	}
	var deferrals []Deferral
	for front := range f.open {
		first := front.firstDeferral()
		if !front.Write && !first.IsZero() {
			deferrals = append(deferrals, Deferral{ConfigDir: front.ConfigDir, First: first, Last: f.lastDeferrals[front.ConfigDir]})
		}
	}
	slices.SortFunc(deferrals, func(a, b Deferral) int {
		return cmp.Or(strings.Compare(a.ConfigDir, b.ConfigDir), a.First.Compare(b.First))
	})
	return slices.CompactFunc(deferrals, func(a, b Deferral) bool { return a.ConfigDir == b.ConfigDir })
}
