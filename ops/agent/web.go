package agent

import (
	"context"
	"maps"
	"slices"

	"postraft/ops/api"
	"postraft/cluster"
)

// Status returns what the agent reports about itself and its node.
func (g *agent) Status() api.Status {
	s := api.NewStatus(g.node)
	s.AddProxymap(g.node, g.proxy.Counts())
	s.Warnings = append(s.Warnings, g.frontEnds.Warnings()...)
	aliases := g.proxy.Aliases()
	for _, asked := range slices.Sorted(maps.Keys(aliases)) {
		s.Aliases = append(s.Aliases, api.Alias{Name: asked, Table: aliases[asked]})
	}
	for _, m := range g.mirrors {
		s.Mirrors = append(s.Mirrors, m.State())
	}
	if g.settings.api != "" {
		s.APIFingerprint = g.certificate.Fingerprint()
		s.APICertificate = g.certificate.State(g.apiAddress())
	}
	s.Warnings, s.Sources = append(s.Warnings, g.warnings.Texts()...), g.sources.States()
	if g.autoSnapshots != nil {
		state := g.autoSnapshots.State()
		s.Snapshots = &state
	}
	return s
}

// Members implements watch.Agent.
func (g *agent) Members(ctx context.Context) ([]cluster.Member, error) { return g.node.Members(ctx) }
