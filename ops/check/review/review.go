// Package review applies packages check and route to the relays of a cluster: it finds the problems of a change or of the whole site, and
// traces mail on any relay. Apart from a relay that does not answer, the result is the same on every node.
package review

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"postraft/dict/base/wait"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/service/auth"
	"postraft/ops/source/fallbacks"
	"postraft/ops/staleness"
	"postraft/ops/tables"
)

// noPostfix is why nothing can be checked in a cluster without relays.
const (
	noPostfix       = "no node of the cluster can read a Postfix configuration"
	noPostfixNotice = "could not check for problems, because " + noPostfix
)

// Config is the configuration of a Reviewer. The first four fields are required.
type Config struct {
	Node    tables.Node
	Site    *site.Site
	Postfix *mta.Host
	Logger  *slog.Logger

	Staleness *staleness.Guard
	Fallbacks *fallbacks.Keeper
	Auditors  []Auditor

	// CheckSettings returns the errors in the agent's configuration file as it is now.
	CheckSettings func() []error
}

// A Reviewer serves the requests of one node. It is safe for concurrent use.
type Reviewer struct {
	config Config

	// These are held while an audit runs, which keeps a processor busy for seconds. Lookups need one too.
	tablesLock wait.Lock
	filesLock  wait.Lock

	noPostfixLogged   sync.Once
	noPostfixReported atomic.Bool
}

// New returns a Reviewer.
func New(config Config) *Reviewer {
	return &Reviewer{config: config, tablesLock: wait.NewLock(), filesLock: wait.NewLock()}
}

// A Viewer is the caller of a request.
type Viewer struct {
	auth.Rights
	Node tables.Node // with the memory of the request

	searched *sync.Map // has the names of the raft tables that a trace has searched as its keys; may be nil
}

// An openedSite is the groups of relays, as one caller sees them.
type openedSite struct {
	*model.Site
	view      *site.View
	instances []model.Description
	readers   []*site.Reader
}

// open returns the site of a view, whose lookups in other tables end with ctx. The caller must close it.
func (v Viewer) open(ctx context.Context, view *site.View) *openedSite {
	opened := &openedSite{view: view}
	for _, group := range view.Groups {
		reader := view.Open(ctx, group.Members...)
		instance := model.Description{
			Tracer:    v.restrict(group.Members[0].Setup, reader.Tracer()),
			RaftTable: group.Members[0].RaftTableBehind,
			Mentions:  group.Members[0].FirstParameters,
			Batch:     reader.Batch,
			Addresses: reader.Addresses,
		}
		for _, member := range group.Members {
			instance.Relays = append(instance.Relays, model.Relay{Name: member.Name, Config: member.Config})
		}
		opened.readers = append(opened.readers, reader)
		opened.instances = append(opened.instances, instance)
	}
	opened.Site = v.newSite(opened.instances)
	return opened
}

// newSite returns a site that shows only what the caller may see.
func (v Viewer) newSite(instances []model.Description) *model.Site {
	var sees func(table, key string) bool
	if v.IsRestricted() {
		sees = func(table, key string) bool { return v.CanSeeKey(table, []byte(key)) }
	}
	return model.NewSite(instances, sees)
}

func (o *openedSite) close() {
	for _, reader := range o.readers {
		reader.Close()
	}
}

// unknownRelays says for each node whose configuration is not known that it was left out.
func (v Viewer) unknownRelays(view *site.View) api.Problems {
	var problems api.Problems
	for _, name := range slices.Sorted(maps.Keys(view.Unknown)) {
		problem := api.Problem{
			Kind:    api.Unchecked,
			Message: "the configuration of Postfix was not taken into account",
			Hint:    "let the agent of that node read main.cf",
		}
		if !v.IsRestricted() {
			problem.Message += ": " + view.Unknown[name]
		}
		problems = append(problems, problem.OnNodes(name))
	}
	return findings.Merge(problems)
}

// namingRelays adds the relays of each problem to its message, and says whether those are all.
func namingRelays(problems api.Problems, view *site.View) api.Problems {
	relays := slices.Collect(maps.Keys(view.Unknown))
	for _, group := range view.Groups {
		for _, member := range group.Members {
			relays = append(relays, member.Name)
		}
	}
	slices.Sort(relays)
	relays = slices.Compact(relays)

	named := slices.Clone(problems)
	for i, problem := range named {
		if list := onRelays(problem.NodeNames(), view); list != "" {
			named[i].ShortMessage = problem.Message
			named[i].Message += list
		}
		// A node that was not checked must be named even if it is the only relay, because the others are nodes too.
		isAboutOneNode := problem.Kind == api.Unchecked && len(relays) == 1
		named[i].OnAllRelays = slices.Equal(problem.NodeNames(), relays) && !isAboutOneNode
	}
	return named
}

// onRelays returns a text such as " (on mx1, mx2)". It is empty if the cluster is a single node.
func onRelays(nodes []string, view *site.View) string {
	const maxNamed = 4
	switch {
	case len(nodes) == 0 || len(view.Servers()) < 2:
		return ""
	case len(nodes) > maxNamed:
		return fmt.Sprintf(" (on %s and %d more relays)", strings.Join(nodes[:maxNamed-1], ", "), len(nodes)-maxNamed+1)
	default:
		return " (on " + strings.Join(nodes, ", ") + ")"
	}
}
