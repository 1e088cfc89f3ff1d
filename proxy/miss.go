package proxy

import (
	"errors"

	"postraft/dict/stale"
)

// A MissChecker decides whether Postfix may be told "not found". Package stale explains why that is sometimes wrong.
type MissChecker interface {
	// CheckMiss is called for each lookup that has found nothing, in a table of any type. An error turns the answer into
	// RETRY and is logged, so it must not contain the key. instance is Service.Instance.
	//
	// CheckMiss must not block, and must not keep miss.Key. After an error it may be called again for the same lookup.
	CheckMiss(instance string, miss stale.Miss) error
}

// checkMiss returns an error if the current lookup, which has found nothing in t, must be answered with RETRY.
func (c *conn) checkMiss(t *table) error {
	if err := c.checkMissAfterFallback(t); err != nil {
		return err
	}
	if c.s.cfg.Misses == nil {
		return nil
	}
	miss := stale.Miss{Table: t.name, RaftTable: t.raftName, Key: c.req.key}
	return c.s.cfg.Misses.CheckMiss(c.svc.Instance, miss)
}

// missStatus returns the status of a lookup that has found nothing in t, and logs the reason for a RETRY.
func (c *conn) missStatus(t *table) status {
	err := c.checkMiss(t)
	if err == nil {
		return statusNoKey
	}
	c.warn("miss", t.name, "lookup in table %s: %v", t.name, err)

	// smtpd(8) does not cache a failed search for a recipient, so that deferral calls for no reload.
	if !errors.Is(err, stale.ErrUnknownRecipient) {
		c.noteDeferral()
	}
	return statusRetry
}
