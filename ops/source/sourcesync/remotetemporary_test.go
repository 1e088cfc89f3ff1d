package sourcesync

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/api/stepstream"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A link copies the table "t" of one cluster to another. The steps pass through their wire format, but need no server.
type link struct {
	t             *testing.T
	site, replica tables.Node
	replicator    *replicator

	// These belong to the current connection.
	stepper *tables.Stepper
	wire    *bytes.Buffer
	reader  *stepstream.StepReader
	sent    *packed.Table
	stream  *stepStream
}

// newLink starts both clusters. The clock of the replica is ahead by skew. It must be called in a simulation.
func newLink(t *testing.T, typ string, skew time.Duration) *link {
	start := func(skew time.Duration) tables.Node {
		nodes := clustertest.New(t, 1, func(cfg *cluster.Config) {
			cfg.Lead = tables.Leader{}.Lead
			cfg.WallClock = func() time.Time { return time.Now().Add(skew) }
		}).Nodes
		return tables.Node{Node: nodes[0].Node}
	}
	l := &link{t: t, site: start(0), replica: start(skew)}
	syncer, svc := newSyncer(l.replica, Table{Table: "t"})
	l.replicator = &replicator{syncer: syncer, service: svc, table: Table{Table: "t"}}
	create := &fsm.Create{Table: "t", Type: fsm.TableType(typ)}
	opstest.Alter(t, l.site, create)
	l.connect(tables.LayeredCopy)
	l.sync()
	return l
}

// connect starts a connection.
func (l *link) connect(form tables.CopyForm) {
	l.stream = &stepStream{replicator: l.replicator}
	if local, exists := l.replica.FSM().State().Table("t"); exists {
		l.stream.version = local.Version
		l.stream.signature = tables.CopySignature(local)
	}
	l.stepper = l.site.NewStepperFor(form, "t", l.stream.signature, l.replicator.lastIndex)
	l.wire = &bytes.Buffer{}
	l.reader = stepstream.NewStepReader(l.wire)
	l.sent = nil
}

func (l *link) trySync() error {
	step, err := l.stepper.Next(nil)
	if err != nil {
		return err
	}
	if err := stepstream.WriteStepAfter(l.wire, step, l.sent); err != nil {
		return err
	}
	l.sent = step.Temporary
	step, err = l.reader.Next()
	if err != nil {
		return err
	}
	_, err = l.stream.apply(l.t.Context(), step)
	return err
}

func (l *link) sync() {
	l.t.Helper()
	if err := l.trySync(); err != nil {
		l.t.Fatal(err)
	}
}

// put writes a value, which is temporary unless lifetime is 0.
func (l *link) put(n tables.Node, key, value string, lifetime time.Duration) {
	l.t.Helper()
	write := &tables.WriteEntry{Table: "t", Key: []byte(key), Value: []byte(value)}
	if lifetime > 0 {
		write.Expires = n.Now().Add(lifetime)
	}
	opstest.Execute(l.t, n, write)
}

func (l *link) lookup(n tables.Node, key string) string {
	l.t.Helper()
	value, _, err := n.FSM().State().Lookup("t", []byte(key))
	if err != nil {
		l.t.Fatal(err)
	}
	return string(value)
}

func (l *link) wantInReplica(key, want string) {
	l.t.Helper()
	if got := l.lookup(l.replica, key); got != want {
		l.t.Fatalf("the copy has %q for %s, want %q", got, key, want)
	}
}

// forEachType runs a simulation for each type of table that can have temporary entries.
func forEachType(t *testing.T, test func(t *testing.T, typ string)) {
	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR} {
		t.Run(typ, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) { test(t, typ) })
		})
	}
}

// TestReplica_ExpiriesAreNoRemovals ensures that temporary entries may end in any number, but that max-removal still protects the others.
func TestReplica_ExpiriesAreNoRemovals(t *testing.T) {
	forEachType(t, func(t *testing.T, typ string) {
		l := newLink(t, typ, 0)
		l.put(l.site, "10.0.0.1", "OK", 0)
		for i := range 20 {
			l.put(l.site, fmt.Sprint("10.1.0.", i), "REJECT", time.Duration(1+i%2)*5*time.Second)
		}
		l.sync()
		l.wantInReplica("10.1.0.0", "REJECT")

		time.Sleep(7 * time.Second)
		l.wantInReplica("10.1.0.0", "") // No step was needed for that.
		for i := 1; i < 20; i += 2 {
			opstest.Execute(t, l.site, &tables.WriteEntry{Table: "t", Key: fmt.Append(nil, "10.1.0.", i)})
		}
		l.put(l.site, "10.0.0.2", "OK", 0)
		l.sync()
		l.wantInReplica("10.1.0.1", "")
		l.wantInReplica("10.0.0.2", "OK")
		if warnings := l.replicator.syncer.config.Warnings.Texts(); len(warnings) > 0 {
			t.Errorf("the copy warns: %q", warnings)
		}

		l.put(l.site, "10.1.0.1", "REJECT", time.Hour)
		for _, key := range []string{"10.0.0.1", "10.0.0.2"} {
			opstest.Execute(t, l.site, &tables.WriteEntry{Table: "t", Key: []byte(key)})
		}
		if err := l.trySync(); err == nil || !strings.Contains(err.Error(), "2 of 2") {
			t.Errorf("the removal of all permanent entries: %v", err)
		}
	})
}

// TestReplica_Upgrade ensures that a replica keeps following when its temporary entries change between the two forms.
func TestReplica_Upgrade(t *testing.T) {
	forEachType(t, func(t *testing.T, typ string) {
		l := newLink(t, typ, 0)
		for i := range 20 {
			l.put(l.site, fmt.Sprint("10.1.0.", i), "REJECT", 5*time.Second)
		}
		for _, form := range []tables.CopyForm{tables.FlatCopy, tables.LayeredCopy, tables.FlatCopy, tables.LayeredCopy} {
			l.connect(form)
			l.sync()
			l.wantInReplica("10.1.0.7", "REJECT")
			item := l.replica.Item("t", []byte("10.1.0.7"))
			if isLayered := form == tables.LayeredCopy; item.IsTemporary() != isLayered || (item.Permanent.Value == nil) != isLayered {
				t.Fatalf("form %d: the copy has %+v", form, item)
			}
		}
		time.Sleep(7 * time.Second)
		l.sync()
		l.wantInReplica("10.1.0.7", "")
	})
}

// TestReplica_OwnTemporaryValue ensures that the replica's own temporary values outlast steps, and that it cannot end a copied one.
func TestReplica_OwnTemporaryValue(t *testing.T) {
	forEachType(t, func(t *testing.T, typ string) {
		l := newLink(t, typ, 0)
		l.put(l.site, "10.0.0.1", "SITE", time.Hour)
		l.sync()
		end := &tables.WriteEntry{Table: "t", Key: []byte("10.0.0.1"), Details: tables.Details{OnlyTemporary: true}}
		_, err := l.replicator.service.Session(auth.Operator()).Submit(t.Context(), end, service.WriteOptions{})
		if !api.HasKind(err, api.Refused) {
			t.Errorf("ending a copied value: %v", err)
		}

		l.put(l.replica, "10.0.0.1", "OWN", 5*time.Second)
		l.put(l.replica, "10.0.0.2", "OWN", time.Hour)
		l.put(l.site, "10.0.0.3", "OK", 0)
		for range 3 {
			l.sync()
		}
		l.wantInReplica("10.0.0.1", "OWN")
		time.Sleep(7 * time.Second)
		l.sync()
		l.wantInReplica("10.0.0.1", "SITE")
		l.wantInReplica("10.0.0.2", "OWN")
	})
}

// TestReplica_WrongClock ensures that a copied value lasts as long as its original if the clocks of the clusters differ.
func TestReplica_WrongClock(t *testing.T) {
	for _, skew := range []time.Duration{time.Hour, -time.Hour} {
		testkit.Simulate(t, func(t *testing.T) {
			l := newLink(t, dict.TypeHash, skew)
			l.put(l.site, "key", "value", 10*time.Second)
			l.sync()
			time.Sleep(8 * time.Second)
			l.wantInReplica("key", "value")
			time.Sleep(4 * time.Second)
			l.wantInReplica("key", "")
		})
	}
}

// TestReplica_SameAnswers ensures that a replica answers like its site after random writes of overlapping networks, imports, expiries and
// new connections.
func TestReplica_SameAnswers(t *testing.T) {
	keys := []string{"10.0.0.0/8", "10.1.0.0/16", "10.1.1.0/24", "10.1.1.1", "10.1.1.2", "10.2.0.1"}
	probes := append(keys, "10.1.1.3", "10.1.2.1", "10.3.0.1")
	forEachType(t, func(t *testing.T, typ string) {
		l := newLink(t, typ, 0)
		random := rand.New(rand.NewPCG(1, 2))
		for round := range testkit.Size(200, 5000) {
			write := &tables.WriteEntry{Table: "t", Key: []byte(keys[random.IntN(len(keys))])}
			switch value := fmt.Sprint("V", round); random.IntN(12) {
			case 0, 1, 2:
				l.put(l.site, string(write.Key), value, 0)
			case 3, 4, 5, 6:
				l.put(l.site, string(write.Key), value, time.Duration(2+random.IntN(4))*time.Second)
			case 7:
				write.OnlyTemporary = random.IntN(2) == 0
				opstest.Execute(t, l.site, write)
			case 8:
				entries := opstest.Pairs(string(write.Key), value)
				if typ == dict.TypeCIDR {
					entries = pattern.Entries(pattern.NetworkLine(write.Key, []byte(value)))
				}
				opstest.Execute(t, l.site, &tables.ImportTable{Table: "t", Options: tables.ImportOptions{Type: typ, Force: true}, Entries: entries})
			case 9:
				l.connect(tables.LayeredCopy)
			default:
				// Entries expire at whole seconds, so the answers are compared in between.
				time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1500 * time.Millisecond)))
			}
			if random.IntN(3) == 0 {
				continue
			}
			l.stream.opts.Force = true
			l.sync()
			for _, key := range probes {
				l.wantInReplica(key, l.lookup(l.site, key))
			}
		}
	})
}
