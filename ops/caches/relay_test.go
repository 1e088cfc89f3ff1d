package caches_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/caches"
	"postraft/ops/service"
	"postraft/ops/tables"
)

const (
	table = "cache"

	// These are values of verify(8). Only the first one is shared.
	valid      = "0:0:17:250 ok"
	rejected   = "2:0:17:550 no"
	inProgress = "3:17:0:verification in progress"
)

// A relay is a node with the feature, as an agent wires them. The test plays Postfix's daemon and the operator. In all its methods, an empty
// value stands for a key that does not exist.
type relay struct {
	t       *testing.T
	node    *clustertest.Node
	network *faultyNetwork
	caches  *caches.Caches
	stop    func() // ends the feature, and waits for it
	crashes int

	answering atomic.Pointer[caches.Caches] // answers the other nodes
}

// newRelays starts a cluster of three on the simulated network. The first relay is the leader. edit may be nil.
func newRelays(t *testing.T, edit clustertest.Edit) []*relay {
	byName := map[string]*relay{}
	c := clustertest.New(t, 3, edit, func(config *cluster.Config) {
		r := &relay{t: t, network: &faultyNetwork{Network: config.Network}}
		byName[config.Name] = r
		config.Network = r.network
		config.Handlers = map[cluster.Topic]cluster.Handler{cluster.TopicCaches: r.answer}
	})
	var relays []*relay
	for _, node := range append([]*clustertest.Node{c.Leader()}, c.Followers()...) {
		r := byName[node.Name()]
		r.node = node
		r.startFeature()
		t.Cleanup(func() { r.stop() })
		relays = append(relays, r)
	}
	return relays
}

func (r *relay) answer(ctx context.Context, from string, question []byte) ([]byte, error) {
	feature := r.answering.Load()
	if feature == nil {
		return nil, clustererr.ErrRefused
	}
	return feature.Answer(ctx, from, question)
}

// useOf knows that Postfix looks up the table "aliases" and keeps a cache in "sasl", and nothing about other tables.
func useOf(_ context.Context, table string) tables.TableUse {
	switch table {
	case "aliases":
		return tables.MailUse
	case "sasl":
		return tables.CacheUse
	default:
		return tables.UnknownUse
	}
}

func (r *relay) startFeature() {
	r.caches = caches.New(r.node.Node, useOf, 0)
	r.answering.Store(r.caches)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.caches.Run(ctx) })
	r.stop = func() {
		cancel()
		running.Wait()
	}
}

// crash restarts the relay, which gets no chance to send its buffer.
func (r *relay) crash() {
	r.crashes++
	r.node.Kill()
	r.stop()
	r.node.Start()
	r.startFeature()
}

// write updates or deletes a key as a daemon, and checks that no simulated time passes.
func (r *relay) write(key, value string) {
	r.t.Helper()
	began := time.Now()
	var err error
	if value == "" {
		_, err = r.caches.Buffer().Delete(table, []byte(key))
	} else {
		err = r.caches.Buffer().Update(table, []byte(key), []byte(value))
	}
	if took := time.Since(began); err != nil || took > 0 {
		r.t.Fatalf("write of %s: %v after %v", key, err, took)
	}
}

// lookup reads a key as a daemon.
func (r *relay) lookup(key string) string {
	r.t.Helper()
	value, _, err := r.caches.Buffer().Lookup(table, []byte(key))
	if err != nil {
		r.t.Fatalf("lookup of %s: %v", key, err)
	}
	return string(value)
}

func (r *relay) wantLookup(key, want string) {
	r.t.Helper()
	if got := r.lookup(key); got != want {
		r.t.Fatalf("%s has %q for %s, want %q", r.node.Name(), got, key, want)
	}
}

// operate makes a change as an operator, in the way of service.Session.Submit.
func (r *relay) operate(operation tables.Operation) (service.Result, error) {
	return r.operateWith(operation, service.WriteOptions{})
}

func (r *relay) operateWith(operation tables.Operation, opts service.WriteOptions) (service.Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	adviser := r.caches.NewAdviser(nil, opts)
	options := tables.ExecuteOptions{DryRun: opts.DryRun, Check: func(plan *tables.Plan) error { return adviser.Inspect(ctx, plan) }}
	executed, err := tables.Node{Node: r.node.Node}.Execute(ctx, operation, options)
	if err != nil {
		return service.Result{}, err
	}
	result := service.Result{Result: executed}
	if opts.DryRun {
		result.Review.Preview = &api.Preview{}
	}
	adviser.Report(ctx, &result)
	return result, nil
}

func (r *relay) mustOperate(operation tables.Operation) service.Result {
	r.t.Helper()
	result, err := r.operate(operation)
	if err != nil {
		r.t.Fatal(err)
	}
	return result
}

// awaitAgreement waits until all buffers have drained, and all relays are current and have the same raft table.
func awaitAgreement(t *testing.T, relays []*relay) {
	t.Helper()
	testkit.Within(t, time.Minute, "empty buffers and equal tables", func() error {
		want, _ := relays[0].node.FSM().State().TableInfo(table)
		for _, r := range relays {
			got, exists := r.node.FSM().State().TableInfo(table)
			waiting := r.caches.Buffer().Counts().Waiting
			if outage, isStale := r.node.Outage(); isStale {
				return fmt.Errorf("%s is stale: %s", r.node.Name(), outage.Reason)
			}
			if !exists || waiting > 0 || got.Version != want.Version || got.Digest != want.Digest {
				return fmt.Errorf("%s has %d waiting writes and the table %+v, want %+v", r.node.Name(), waiting, got, want)
			}
		}
		return nil
	})
}
