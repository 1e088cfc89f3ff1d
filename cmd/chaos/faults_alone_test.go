package chaos

// This file checks I18. A node makes changes of each kind, and the power of all nodes fails at once. That node then starts alone, so no
// leader can tell it that the changes are committed.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"postraft/cluster/store"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	apiclient "postraft/ops/client"
	"postraft/ops/tables"
)

// The tables that the fault changes.
const (
	clientTable = "clients" // a cidr table, which gets a ban
	aliasTable  = "aliases" // a hash table, which is replaced by an import
	ruleTable   = "rules"   // a regexp table, in which a rule is edited
)

// A probe is a lookup, with the answer that it has after the changes. An empty value stands for "not found".
type probe struct {
	table     string
	key       string
	value     string
	isChanged bool
}

func loneStartFault() fault {
	return fault{name: "power-cut-start-one", kind: alone, weight: 4, draw: func(r *rand.Rand) act {
		order := randomNodes(r, nodeCount)
		banned := fmt.Sprintf("10.%d.%d.%d", r.IntN(256), r.IntN(256), r.IntN(256))
		return act{what: "start as " + namesOf(order), run: func(ctx context.Context, l *load) error {
			return l.cutPowerAndStartOne(ctx, l.pick(order), banned)
		}}
	}}
}

// cutPowerAndStartOne checks the answers of the first node before it starts the others.
func (l *load) cutPowerAndStartOne(ctx context.Context, nodes []*node, banned string) error {
	first := nodes[0]
	client := first.admin(importLimit)
	if err := until(ctx, healTimeout, func() error { return importInitialTables(ctx, client) }); err != nil {
		return err
	}
	if err := first.writeBackCommits(ctx); err != nil {
		return err
	}
	if err := until(ctx, healTimeout, func() error { return makeChanges(ctx, client, banned) }); err != nil {
		return err
	}

	var errs []error
	for _, n := range nodes {
		errs = append(errs, n.freeze())
	}
	for _, n := range nodes {
		errs = append(errs, l.powerCut(n, keepingNothing()))
	}
	errs = append(errs, first.start())
	l.checkAnswers(ctx, first, []probe{
		{table: clientTable, key: "192.0.2.1", value: "OK"},
		{table: clientTable, key: "198.51.100.1"},
		{table: clientTable, key: banned, value: "REJECT", isChanged: true},
		{table: aliasTable, key: "kept", value: "ann"},
		{table: aliasTable, key: "unknown"},
		{table: aliasTable, key: "added", value: "bob", isChanged: true},
		{table: aliasTable, key: "deleted", isChanged: true},
		{table: ruleTable, key: "kept", value: "OK"},
		{table: ruleTable, key: "unknown"},
		{table: ruleTable, key: "edited", value: "HOLD", isChanged: true},
	})
	for _, n := range nodes[1:] {
		errs = append(errs, n.start())
	}
	return errors.Join(errs...)
}

// writeBackCommits makes sure that the node knows after a power cut that its changes so far are committed, as it would if they were old.
func (n *node) writeBackCommits(ctx context.Context) error {
	status, err := n.admin(importLimit).Status(ctx)
	if err != nil {
		return err
	}
	defer n.disk.image.writeBack(0)
	return until(ctx, healTimeout, func() error {
		watermark, err := store.Dir(n.disk.image.live).ReadWatermark()
		if err == nil && watermark < status.AppliedIndex {
			return fmt.Errorf("%s has applied entry %d, but its watermark is %d", n.name, status.AppliedIndex, watermark)
		}
		return err
	})
}

func importInitialTables(ctx context.Context, client *apiclient.Client) error {
	return errors.Join(
		importPairs(ctx, client, clientTable, dict.TypeCIDR, "00000001", "192.0.2.0/24 OK"),
		importPairs(ctx, client, aliasTable, dict.TypeHash, "deleted", "carol", "kept", "ann"),
		importPairs(ctx, client, ruleTable, dict.TypeRegexp, "00000001", "/^edited$/ OK", "00000002", "/^kept$/ OK"),
	)
}

func makeChanges(ctx context.Context, client *apiclient.Client, banned string) error {
	return errors.Join(
		client.PutWithDetails(ctx, clientTable, []byte(banned), []byte("REJECT"), api.EntryDetails{Expires: time.Hour.String()}, false),
		importPairs(ctx, client, aliasTable, dict.TypeHash, "added", "bob", "kept", "ann"),
		importPairs(ctx, client, ruleTable, dict.TypeRegexp, "00000001", "/^edited$/ HOLD", "00000002", "/^kept$/ OK"),
	)
}

func importPairs(ctx context.Context, client *apiclient.Client, table, typ string, keysAndValues ...string) error {
	_, err := client.Import(ctx, table, tables.ImportOptions{Type: typ, Force: true}, func(yield func(key, value []byte) bool) {
		for pair := range slices.Chunk(keysAndValues, 2) {
			if !yield([]byte(pair[0]), []byte(pair[1])) {
				return
			}
		}
	})
	return err
}

// checkAnswers waits until a node that has just started stops looking for newer tables, and so answers "not found" again. Only a
// changed answer may then be deferred.
func (l *load) checkAnswers(ctx context.Context, n *node, probes []probe) {
	c := l.s.session(n, "lone node")
	defer c.close()
	err := until(ctx, testkit.LongPatience, func() error {
		if _, out := c.lookup(constTable, "unknown"); out != absent {
			return fmt.Errorf("a lookup in table %s ends with %q", constTable, out)
		}
		return nil
	})
	if err != nil {
		l.s.record.violate("I18", constTable, "unknown", "%s does not answer on its own: %v", n.name, err)
		return
	}
	for _, p := range probes {
		value, out := c.lookup(p.table, p.key)
		isRight := (out == done || out == absent) && value == p.value
		mayWait := out == deferred && p.isChanged
		if !isRight && !mayWait {
			l.s.record.violate("I18", p.table, p.key, "on its own, %s answers %s %q for %s in table %s, want %q",
				n.name, out, value, p.key, p.table, p.value)
		}
	}
}
