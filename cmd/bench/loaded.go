package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"postraft/cmd/internal/kit"
)

// loaded keeps all processors busy and imports a million lines in each round. Meanwhile a client makes one update after the
// other. No agent fails, so there should be no election and no failed update.
func loaded(b *bench) {
	agents := b.startAgents(3)
	sources := []string{b.path("virtual0"), b.path("virtual1")} // they differ in all values
	for i, source := range sources {
		b.writeSource(source, million, i)
	}
	agents[0].postraft("table", "create", "updated")
	conn, err := dialProxymap(agents[1].Socket("proxywrite"), "raft:updated")
	kit.Must(b, err)
	defer conn.Close()
	before, err := agents[0].api.Status(b.ctx)
	kit.Must(b, err)
	for range runtime.NumCPU() {
		b.start("sh", "-c", "while :; do :; done")
	}

	ctx, stop := context.WithCancel(b.ctx)
	var took []time.Duration
	var failed int
	var updateErr error
	var updating sync.WaitGroup
	defer updating.Wait() // An import may end the scenario.
	defer stop()
	updating.Go(func() {
		for ctx.Err() == nil && updateErr == nil {
			begin := time.Now()
			err := updateClient{conn}.request(rand.IntN(entries))
			took = append(took, time.Since(begin))
			if errors.Is(err, errRetry) {
				failed++
			} else {
				updateErr = err
			}
		}
	})
	var imports []time.Duration
	for i := range b.rounds {
		begin := time.Now()
		agents[0].importAll(sources[i%2])
		imports = append(imports, time.Since(begin))
	}
	stop()
	updating.Wait()
	kit.Must(b, updateErr)

	after, err := agents[0].api.Status(b.ctx)
	kit.Must(b, err)
	b.row("time of an import", "elections", "updates", "failed updates", "slowest update")
	b.row(spread(imports), after.Term-before.Term, len(took), failed, round3(slices.Max(took)))
}
