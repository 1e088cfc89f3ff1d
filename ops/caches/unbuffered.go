package caches

// This file gives a new cache table a short write deadline, so that a slow cluster does not stall mail. For example, smtp(8) writes to the
// table in smtp_sasl_auth_cache_name, and delivers nothing until the write returns. The write is "unbuffered": the agent replies only when
// the cluster has answered, or the deadline has passed.
//
// smtp(8) creates a missing table with the same request that postmap(1) sends for a table of aliases, which needs no short deadline. So the
// agent consults the Postfix configuration of the relays to find out whether the table is a cache.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/proxy"
)

// Table implements proxy.Tables.
func (c *Caches) Table(name string) proxy.Table {
	node := tables.Node{Node: c.replica.node}
	return &unbufferedTable{Table: node.ProxymapTable(name), name: name, caches: c}
}

// An unbufferedTable wraps every raft table that Postfix opens. The wrapper matters only while the table is a cache that does not exist
// yet.
type unbufferedTable struct {
	*tables.Table
	name   string
	caches *Caches
}

// WriteWithin returns how long a write may take. A missing cache has no settings yet, so the default deadline of caches applies.
func (t *unbufferedTable) WriteWithin() time.Duration {
	if t.exists() {
		return t.Table.WriteWithin() // Every write comes here, so the usual case starts no timer.
	}
	ctx, cancel := context.WithTimeout(context.Background(), dict.CacheWriteDeadline)
	defer cancel()
	if t.isMissingCache(ctx) {
		return t.caches.replica.node.WriteWithin(dict.CacheWriteDeadline)
	}
	return t.Table.WriteWithin()
}

// Create creates the table. A cache gets the short write deadline as a stored setting.
func (t *unbufferedTable) Create(ctx context.Context) error {
	if !t.isMissingCache(ctx) {
		return t.Table.Create(ctx)
	}
	create := &fsm.Create{Table: t.name, Type: dict.TypeHash, Settings: dict.Settings{WriteDeadline: dict.CacheWriteDeadline}}
	if _, err := t.caches.forwarder.apply(ctx, create); err != nil && !errors.Is(err, fsm.ErrExists) {
		return fmt.Errorf("create table %s: %w", t.name, err)
	}
	return nil
}

// isMissingCache reports whether the table does not exist yet, and Postfix is configured to use it only as a cache.
func (t *unbufferedTable) isMissingCache(ctx context.Context) bool {
	return !t.exists() && t.caches.useOf(ctx, t.name) == tables.CacheUse
}

func (t *unbufferedTable) exists() bool {
	_, exists := t.caches.replica.node.FSM().State().Table(t.name)
	return exists
}
