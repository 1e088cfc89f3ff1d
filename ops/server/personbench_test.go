package server

import (
	"fmt"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
)

// BenchmarkPersonPage measures the page of a person with two further addresses among a million aliases. Its peer is a text search for the
// address, which reads all aliases once and traces nothing.
func BenchmarkPersonPage(b *testing.B) {
	const aliases = 1_000_000
	const person = "u0000042@example.com"
	node := opstest.NewNode(b, nil)
	for _, table := range []string{"transport", "access", "clients", "headers"} {
		opstest.Import(b, node, table, opstest.Pairs())
	}
	opstest.Import(b, node, "domains", opstest.Pairs("example.com", "OK"))
	opstest.Import(b, node, "recipients", opstest.Pairs(person, "OK"))
	opstest.Import(b, node, "aliases", func(yield func(key, value []byte) bool) {
		for i := range aliases {
			if !yield(fmt.Appendf(nil, "a%07d@example.com", i), fmt.Appendf(nil, "u%07d@example.com", i/2)) {
				return
			}
		}
	})
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(b, hosttest.SiteMainCF, hosttest.SiteMasterCF)})
	local, r := serveRemote(b, node, func(opts *serverOptions) { opts.Postfix = host })
	r.token = token(b, local, api.Token{Name: "desk", Write: true})

	load := func(path string) time.Duration {
		start := time.Now()
		r.shows(true, "a0000085@example.com", path)
		return time.Since(start)
	}
	load("/person?address=" + person) // The first page reads main.cf.

	var page, search time.Duration
	for b.Loop() {
		page += load("/person?address=" + person)
		search += load("/v1/find?text=" + person)
	}
	b.ReportMetric(float64(page)/float64(b.N), "ns/op")
	b.ReportMetric(float64(page)/float64(search), "searches/page")
}
