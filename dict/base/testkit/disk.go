package testkit

// This file lets a test make a disk fail or become slow, without a real device.

import (
	"sync/atomic"
	"time"
)

// A Disk makes writes fail or wait. Its method Fault has to be called before each write. The methods may be called from any
// goroutine.
type Disk struct{ fault atomic.Pointer[fault] }

type fault struct {
	err  error
	slow time.Duration
}

// Fail makes each write fail with err.
func (d *Disk) Fail(err error) { d.fault.Store(&fault{err: err}) }

// Slow makes each write take this much longer, or until Heal.
func (d *Disk) Slow(by time.Duration) { d.fault.Store(&fault{slow: by}) }

// Heal ends all faults.
func (d *Disk) Heal() { d.fault.Store(nil) }

// Fault waits for as long as Slow has asked, and returns the error that Fail has set, if any.
func (d *Disk) Fault() error {
	current := d.fault.Load()
	if current == nil {
		return nil
	}
	end := time.Now().Add(current.slow)
	for d.fault.Load() == current && time.Now().Before(end) { // Heal ends the wait early.
		time.Sleep(time.Millisecond)
	}
	return current.err
}
