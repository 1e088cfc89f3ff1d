package reader

// A transaction holds a lock on each table that it has read. When a panel's update runs ALTER TABLE, that statement waits for the lock, and
// every lookup of Postfix on every relay waits behind it. Filling a fallback copy can take minutes, so it must not happen in one transaction.
//
// This file ends a transaction after a short time, even while the reader is computing, and begins another when the next lookup needs one.

import (
	"context"
	"fmt"
	"time"

	"postraft/ops/source/internal/conn"
)

// lookupWindow is how long a transaction stays open for lookups, once its rows have been read.
const lookupWindow = 400 * time.Millisecond

// A transaction is a series of transactions on one connection, of which at most one is open.
type transaction struct {
	connection *conn.Connection
	options    conn.Transaction
	holdsLocks bool // without locks, there is no need to end it early

	// turnCh holds a value while the connection is in use, by the reader or by the timer. It guards the fields below.
	turnCh    chan struct{}
	isOpen    bool
	serial    int         // counts the transactions that have begun
	timer     *time.Timer // ends the open transaction at expiresAt; nil if that has no expiry yet
	expiresAt time.Time
}

func newTransaction(connection *conn.Connection, options conn.Transaction, traits conn.Traits) *transaction {
	return &transaction{
		connection: connection,
		options:    options,
		holdsLocks: traits.HasTransactions,
		turnCh:     make(chan struct{}, 1),
	}
}

func (t *transaction) lock()   { t.turnCh <- struct{}{} }
func (t *transaction) unlock() { <-t.turnCh }

// restart begins a new transaction without an expiry. Until it calls expireSoon, the caller may use the connection directly.
func (t *transaction) restart(ctx context.Context) error {
	t.lock()
	defer t.unlock()
	t.endLocked(ctx)
	return t.beginLocked(ctx, t.options)
}

// expireSoon leaves the open transaction one lookupWindow. From now on, the caller must use the connection only through use.
func (t *transaction) expireSoon(ctx context.Context) {
	t.lock()
	defer t.unlock()
	t.expireInLocked(ctx, lookupWindow)
}

// use calls work within a transaction, and begins a new one if the last has expired. work gets the serial of that transaction.
func (t *transaction) use(ctx context.Context, work func(serial int) error) error {
	t.lock()
	defer t.unlock()
	t.endIfExpiredLocked(ctx)
	if t.isOpen {
		return work(t.serial)
	}

	start := time.Now()
	if err := t.beginLocked(ctx, t.options); err != nil {
		return err
	}
	err := work(t.serial)

	// The first work in a transaction reads the rows again. With very large tables, the window grows, so that at least half of the time
	// goes into lookups.
	t.expireInLocked(ctx, max(lookupWindow, time.Since(start)))
	return err
}

// runAlone ends the open transaction, and calls work within one that has other options and ends with it.
func (t *transaction) runAlone(ctx context.Context, options conn.Transaction, work func() error) error {
	t.lock()
	defer t.unlock()
	t.endLocked(ctx)
	if err := t.beginLocked(ctx, options); err != nil {
		return err
	}
	defer t.endLocked(ctx)
	return work()
}

func (t *transaction) isConnected(ctx context.Context) bool {
	t.lock()
	defer t.unlock()
	return ctx.Err() == nil && t.connection.Answers(ctx)
}

// close ends the open transaction. The timer does not touch the connection afterwards.
func (t *transaction) close(ctx context.Context) {
	t.lock()
	defer t.unlock()
	t.endLocked(ctx)
}

func (t *transaction) beginLocked(ctx context.Context, options conn.Transaction) error {
	ctx, cancel := context.WithTimeout(ctx, conn.ConnectTimeout)
	defer cancel()
	t.serial++
	if err := t.connection.Begin(ctx, options); err != nil {
		t.connection.Close() // Its state is unknown.
		return fmt.Errorf("start a transaction: %w", err)
	}
	t.isOpen = true
	return nil
}

func (t *transaction) expireInLocked(ctx context.Context, window time.Duration) {
	if !t.holdsLocks {
		return
	}
	t.expiresAt = time.Now().Add(window)
	t.timer = time.AfterFunc(window, func() {
		t.lock()
		defer t.unlock()
		t.endIfExpiredLocked(ctx)
	})
}

func (t *transaction) endIfExpiredLocked(ctx context.Context) {
	if t.timer != nil && !time.Now().Before(t.expiresAt) {
		t.endLocked(ctx)
	}
}

func (t *transaction) endLocked(ctx context.Context) {
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
	if !t.isOpen {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, conn.ConnectTimeout)
	defer cancel()
	t.connection.End(ctx)
	t.isOpen = false
}
