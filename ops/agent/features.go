package agent

import (
	"cmp"
	"log/slog"
	"net/http"

	"postraft/cluster"
	"postraft/ops/internal/board"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/feature/bans"
	"postraft/ops/internal/feature/console"
	"postraft/ops/internal/feature/database/fallbacks"
	"postraft/ops/internal/feature/helpdesk"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/internal/feature/review"
	"postraft/ops/internal/feature/review/validation"
	"postraft/ops/internal/feature/stale/staleness"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/postfix/site"
	"postraft/ops/internal/server"
	"postraft/ops/internal/server/apiv1"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// A host has the parts of a running agent that the features use for requests. Any but relays and postfix may be nil.
type host struct {
	relays        *site.Site
	postfix       *mta.Host
	staleness     *staleness.Guard
	fallbacks     *fallbacks.Keeper
	migrations    adopted.Differences
	banQueue      *bans.Queue
	checkSettings func() []error
}

// withFeatures builds the service with the advisers of all features. It returns the configuration of a server with that service and
// their routes, and the handler for the questions of other relays.
func withFeatures(core service.Config, h host) (server.Config, cluster.Handler) {
	migrations := adopted.Reporter{Differences: h.migrations}
	reloads := mirror.ManualReloads{Board: core.Board}
	reviewer := review.New(review.Config{
		Node:          tables.Node{Node: core.Node},
		Site:          h.relays,
		Postfix:       h.postfix,
		Logger:        core.Logger,
		Staleness:     h.staleness,
		Fallbacks:     h.fallbacks,
		Auditors:      []review.Auditor{migrations.Audit, helpdesk.AuditClosedMailboxes(h.relays)},
		CheckSettings: h.checkSettings,
	})

	core.Advisers = []service.NewAdviser{
		service.WarnAfterCommit(reloads.Warnings),
		service.WarnAfterCommit(migrations.UnusedWarnings),
		reviewer.Advise,
		helpdesk.AdviseOnEffects(h.relays),
		helpdesk.AdviseOnClosedMailboxes(h.relays, core.Logger),
		validation.Advise(h.relays),
	}
	endpoints := []apiv1.Endpoints{
		reviewer.Endpoints(migrations.Warnings),
		helpdesk.Endpoints(h.relays),
		bans.Endpoints(h.banQueue, reloads.Warnings),
		migrations.Endpoints(),
	}
	pages := func(g *gate.Gate) http.Handler {
		return console.NewHandler(g, console.Config{
			NodeName:       core.Node.Name,
			Logger:         core.Logger,
			Relays:         h.relays,
			Reviewer:       reviewer,
			UnusedWarnings: migrations.UnusedWarnings,
		})
	}
	config := server.Config{Service: service.New(core), Logger: core.Logger, Endpoints: endpoints, Pages: pages}
	return config, reviewer.RelayHandler()
}

// NewServerConfig gives a node that runs outside an agent the same advisers and routes. A nil postfix means the default instance.
// It exists for the deprecated package ops, and other modules cannot name its types.
func NewServerConfig(core service.Config, postfix *mta.Host) server.Config {
	postfix = cmp.Or(postfix, &mta.Host{})
	core.Logger = cmp.Or(core.Logger, slog.New(slog.DiscardHandler))
	core.Board = board.Open(core.Node, "", core.Logger)
	relays := site.New(site.Config{Node: core.Node, Board: core.Board, Postfix: postfix})
	core.Relays = relays
	config, _ := withFeatures(core, host{relays: relays, postfix: postfix})
	return config
}
