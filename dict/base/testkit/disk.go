package testkit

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

// Fault waits, and returns the error of the write.
func (d *Disk) Fault() error {
	f := d.fault.Load()
	if f == nil {
		return nil
	}
	for end := time.Now().Add(f.slow); d.fault.Load() == f && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	return f.err
}
