package agent

// This file lists what the features add to the HTTP API: their routes, the console, and their advisers. An adviser adds warnings to the
// reply to a write, for example that a new alias leads to no mailbox.

import (
	"cmp"
	"log/slog"
	"net/http"

	"postraft/cluster"
	"postraft/ops/internal/board"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/feature/bans"
	"postraft/ops/internal/feature/caches"
	"postraft/ops/internal/feature/console"
	"postraft/ops/internal/feature/database"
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

// requestParts are the parts of a running agent that the features use to serve requests. Any but relays and postfix may be nil.
type requestParts struct {
	relays        *site.Site
	postfix       *mta.Host
	staleness     *staleness.Guard
	databases     *database.Manager
	migrations    adopted.Tracker
	banQueue      *bans.Queue
	caches        *caches.Caches
	checkSettings func() []error
}

// withFeatures builds the service with the advisers of all features. It returns the configuration of a server with that service and
// their routes, and the handler for the questions of other relays.
func withFeatures(core service.Config, parts requestParts) (server.Config, cluster.Handler) {
	reporter := adopted.Reporter{Tracker: parts.migrations}
	reloads := mirror.ManualReloads{Board: core.Board}
	reviewConfig := review.Config{
		Node:          tables.Node{Node: core.Node},
		Site:          parts.relays,
		Postfix:       parts.postfix,
		Logger:        core.Logger,
		Staleness:     parts.staleness,
		Auditors:      []review.Auditor{reporter.Audit, helpdesk.AuditClosedMailboxes(parts.relays)},
		CheckSettings: parts.checkSettings,
	}
	if parts.databases != nil {
		reviewConfig.Fallbacks = parts.databases.Fallbacks()
	}
	reviewer := review.New(reviewConfig)

	core.Advisers = []service.NewAdviser{
		service.WarnAfterCommit(reloads.Warnings),
		service.WarnAfterCommit(reporter.IgnoredChangeWarnings),
		reviewer.Advise,
		helpdesk.AdviseOnEffects(parts.relays),
		helpdesk.AdviseOnClosedMailboxes(parts.relays, core.Logger),
		validation.Advise(parts.relays),
	}
	if parts.databases != nil {
		core.Advisers = append(core.Advisers, parts.databases.AdviseOnForcedDeletions())
	}
	if parts.caches != nil {
		core.Advisers = append(core.Advisers, parts.caches.NewAdviser)
	}
	endpoints := []apiv1.Endpoints{
		reviewer.Endpoints(reporter.Warnings),
		helpdesk.Endpoints(parts.relays),
		bans.Endpoints(parts.banQueue, reloads.Warnings),
		reporter.Endpoints(),
	}
	pages := func(g *gate.Gate) http.Handler {
		return console.NewHandler(g, console.Config{
			NodeName:              core.Node.Name,
			Logger:                core.Logger,
			Relays:                parts.relays,
			Reviewer:              reviewer,
			IgnoredChangeWarnings: reporter.IgnoredChangeWarnings,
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
	config, _ := withFeatures(core, requestParts{relays: relays, postfix: postfix})
	return config
}
