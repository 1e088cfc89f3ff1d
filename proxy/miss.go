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
	// CheckMiss must not block, except in miss.IsInOriginal, and must not keep the miss. After an error it may be called again for the
	// same lookup.
	CheckMiss(instance string, miss stale.Miss) error
}

// missIn describes the current lookup, which has found nothing in t.
func (c *conn) missIn(t *table) stale.Miss {
	return stale.Miss{Table: t.name, RaftTable: t.raftName, Key: c.req.key, IsAnsweredByServer: c.answeredByServer}
}

// checkMiss returns an error if a miss must be answered with RETRY.
func (c *conn) checkMiss(miss stale.Miss) error {
	if err := c.checkMissAfterFallback(miss); err != nil {
		return err
	}
	if c.s.cfg.Misses == nil {
		return nil
	}
	return c.s.cfg.Misses.CheckMiss(c.svc.Instance, miss)
}

// isHarmlessMiss reports whether the current lookup, which has found nothing in t, is known to get NOKEY. It does not block.
func (c *conn) isHarmlessMiss(t *table) bool {
	return c.checkMiss(c.missIn(t)) == nil
}

// missStatus returns the status of a lookup that has found nothing in t, and logs the reason for a RETRY. It may ask a server.
func (c *conn) missStatus(t *table) status {
	miss := c.missIn(t)
	if len(c.s.originals()) > 0 {
		miss.IsInOriginal = c.isInOriginal
	}
	err := c.checkMiss(miss)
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
