package agent

// This file lists what the features add to the HTTP API: their routes, the console, and their advisers. An adviser adds warnings to the
// reply to a write, for example that a new alias leads to no mailbox.

import (
	"cmp"
	"log/slog"
	"net/http"

	"postraft/cluster/board"
	"postraft/ops/adopt/adopted"
	"postraft/ops/bans"
	"postraft/ops/caches"
	"postraft/ops/check/review"
	"postraft/ops/console"
	"postraft/ops/console/once"
	"postraft/ops/helpdesk"
	"postraft/ops/mirror"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/server"
	"postraft/ops/server/apiv1"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/source/database"
	"postraft/ops/staleness"
	"postraft/ops/tables"
	"postraft/ops/validation"
)

// requestParts are the parts of a running agent that the features use to serve requests. An agent sets all of them, and
// NewServerConfig only relays and postfix.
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

type requestFeatures struct {
	requestParts
	reviewer *review.Reviewer     // finds the problems of a change or of the site, and traces mail
	drift    adopted.Reporter     // reports the relays that differ from their migration, and so may ignore a change
	reloads  mirror.ManualReloads // reports the relays on which a change needs "postfix reload"
	forms    *once.Ledger         // recognizes a form that was sent twice; newServiceWithRoutes sets it
}

// newServiceWithRoutes builds the service with the advisers of all features. It returns the configuration of an HTTP server with that
// service and their routes, and the features, whose reviewer and forms also answer the questions of other nodes.
func newServiceWithRoutes(serviceConfig service.Config, parts requestParts) (server.Config, requestFeatures) {
	r := newRequestFeatures(serviceConfig, parts)
	serviceConfig.Advisers = r.advisers(serviceConfig.Logger)
	svc := service.New(serviceConfig)
	r.forms = once.NewLedger(svc)
	serverConfig := server.Config{
		Service:   svc,
		Logger:    serviceConfig.Logger,
		Endpoints: r.endpoints(),
		Pages:     func(g *gate.Gate) http.Handler { return r.consolePages(g, serviceConfig) },
	}
	return serverConfig, r
}

func newRequestFeatures(serviceConfig service.Config, parts requestParts) requestFeatures {
	drift := adopted.Reporter{Tracker: parts.migrations}
	reviewConfig := review.Config{
		Node:          tables.Node{Node: serviceConfig.Node},
		Site:          parts.relays,
		Postfix:       parts.postfix,
		Logger:        serviceConfig.Logger,
		Staleness:     parts.staleness,
		Auditors:      []review.Auditor{drift.Audit, helpdesk.AuditClosedMailboxes(parts.relays)},
		CheckSettings: parts.checkSettings,
	}
	if parts.databases != nil {
		reviewConfig.Fallbacks = parts.databases.Fallbacks()
	}
	return requestFeatures{
		requestParts: parts,
		reviewer:     review.New(reviewConfig),
		drift:        drift,
		reloads:      mirror.ManualReloads{Board: serviceConfig.Board},
	}
}

// advisers returns the advisers in the order in which a reply lists their warnings.
func (r requestFeatures) advisers(logger *slog.Logger) []service.NewAdviser {
	advisers := []service.NewAdviser{
		service.WarnOfChangedTables(r.reloads.Warnings),
		service.WarnOfChangedTables(r.drift.IgnoredChangeWarnings),
		r.reviewer.Advise,
		helpdesk.AdviseOnEffects(r.relays),
		helpdesk.AdviseOnClosedMailboxes(r.relays, logger),
		validation.Advise(r.relays),
	}
	if r.databases != nil {
		advisers = append(advisers, r.databases.AdviseOnForcedDeletions())
	}
	if r.caches != nil {
		advisers = append(advisers, r.caches.NewAdviser)
	}
	return advisers
}

// endpoints returns the routes that the features add to the API.
func (r requestFeatures) endpoints() []apiv1.Endpoints {
	return []apiv1.Endpoints{
		r.reviewer.Endpoints(r.drift.Warnings),
		helpdesk.Endpoints(r.relays),
		bans.Endpoints(r.banQueue, r.reloads.Warnings),
		r.drift.Endpoints(),
	}
}

// consolePages returns the web console. The gate identifies its users.
func (r requestFeatures) consolePages(g *gate.Gate, serviceConfig service.Config) http.Handler {
	return console.NewHandler(g, console.Config{
		NodeName:              serviceConfig.Node.Name,
		Logger:                serviceConfig.Logger,
		Relays:                r.relays,
		Reviewer:              r.reviewer,
		Forms:                 r.forms,
		IgnoredChangeWarnings: r.drift.IgnoredChangeWarnings,
	})
}

// NewServerConfig gives a node that runs outside an agent the same advisers and routes. A nil postfix means the default instance.
// Tests of other packages use it.
func NewServerConfig(serviceConfig service.Config, postfix *mta.Host) server.Config {
	postfix = cmp.Or(postfix, &mta.Host{})
	serviceConfig.Logger = cmp.Or(serviceConfig.Logger, slog.New(slog.DiscardHandler))
	serviceConfig.Board = board.Open(serviceConfig.Node, "", serviceConfig.Logger)
	relays := site.New(site.Config{Node: serviceConfig.Node, Board: serviceConfig.Board, Postfix: postfix})
	serviceConfig.Relays = relays
	config, _ := newServiceWithRoutes(serviceConfig, requestParts{relays: relays, postfix: postfix})
	return config
}
