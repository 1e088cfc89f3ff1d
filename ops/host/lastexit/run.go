package lastexit

// An agent that is killed, for example by a memory limit, cannot write a record. So each agent creates a marker in its run directory, locks
// it, and removes it when it exits. The kernel releases the lock of a dead process. A marker without a lock therefore means that the agent
// was killed or has crashed.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict/base/safefile"
)

const (
	markerName = "running"

	// reportPeriod is how long an agent reports that its predecessor was killed.
	reportPeriod = 24 * time.Hour
)

// JournalAdvice tells the operator where to find out why an agent was killed.
const JournalAdvice = "to find the cause, such as a memory limit, read the journal: journalctl -u postraft"

// A Run is the lifetime of an agent's process. The zero value has not begun.
type Run struct {
	followsKill time.Time // when this run began, if the previous agent was killed; otherwise zero
	path        string
	marker      *os.File // holds the lock; nil unless Begin has succeeded
}

// Begin creates the marker, unless this run has done so already. It fails if another agent is running in the directory.
func (r *Run) Begin(runDir string) error {
	if r.marker != nil {
		return nil
	}
	_, state := inspectMarker(runDir)
	if state == locked {
		return errors.New("another agent is running in " + runDir)
	}
	if state == abandoned {
		r.followsKill = time.Now()
	}

	// The marker is locked before it gets its name, so that nobody takes a starting agent for a dead one.
	r.path = filepath.Join(runDir, markerName)
	var marker *os.File
	err := safefile.WriteFunc(r.path, safefile.Options{IfExists: safefile.Overwrite, Mode: 0o644}, func(file *os.File) error {
		// WriteFunc closes its descriptor, so a duplicate has to hold the lock.
		fd, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			return err
		}
		marker = os.NewFile(uintptr(fd), r.path)
		return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB)
	})
	if err != nil {
		marker.Close() // Close accepts a nil file.
		return err
	}
	r.marker = marker
	return nil
}

// DescribeKill returns a remark for the status if the previous agent was killed recently, and otherwise "".
func (r *Run) DescribeKill() string {
	if time.Since(r.followsKill) > reportPeriod {
		return ""
	}
	return fmt.Sprintf("the agent was killed or crashed before its start at %s; %s", r.followsKill.Format(time.DateTime), JournalAdvice)
}

// End removes the marker. It must not be deferred, because a panic has to leave the marker behind.
func (r *Run) End() {
	if r.marker == nil {
		return
	}
	os.Remove(r.path) // A failure only causes a wrong explanation later.
	r.marker.Close()
	r.marker = nil
}

// WasKilled reports whether the last agent in a run directory has ended without an exit of its own. That is not so if a later attempt to
// start one has left a Record.
func WasKilled(runDir string) bool {
	began, state := inspectMarker(runDir)
	record, _ := Read(runDir)
	return state == abandoned && !record.Time.After(began)
}

// A markerState says what a marker shows about its agent.
type markerState int

const (
	absent markerState = iota
	locked
	abandoned
)

// inspectMarker returns when the marker of a run directory was created, and its state.
func inspectMarker(runDir string) (began time.Time, state markerState) {
	path := filepath.Join(runDir, markerName)
	file, err := safefile.Open(path)
	if err != nil {
		return time.Time{}, absent
	}
	defer file.Close()
	if err := unix.Flock(int(file.Fd()), unix.LOCK_SH|unix.LOCK_NB); err != nil {
		return time.Time{}, locked
	}
	// The agent may have exited normally since the file was opened.
	info, err := os.Lstat(path)
	if err != nil {
		return time.Time{}, absent
	}
	return info.ModTime(), abandoned
}
