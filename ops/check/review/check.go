package review

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/settings"
	"postraft/ops/postfix/cachesettings"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/proxy/postcmd"
)

// hostsNotChecked is the notice for a token that asks for the whole site. The problems of a relay's files quote their entries, which a
// right to the raft tables does not cover.
const hostsNotChecked = "the local tables and postraft.cf of the relays were not checked, because a token may not list them; " +
	`run "postraft check" on a node, without a token`

func (r *Reviewer) currentTables() (model.Tables, error) {
	state, err := r.config.Node.State()
	if err != nil {
		return nil, err
	}
	return func(name string) *fsm.Table {
		table, _ := state.Table(name)
		return table
	}, nil
}

// suggestedCacheEntries returns the max-entries for an existing cache. The memory in use does not count, because that cache may fill it.
func (r *Reviewer) suggestedCacheEntries() int64 {
	return cachesettings.New(0, r.config.Node.TableMemory().Limit).MaxEntries
}

// Check returns the problems of the named tables, or of the whole site. This node checks the raft tables once for each group of relays.
// Each relay checks its own files.
func (r *Reviewer) Check(ctx context.Context, viewer Viewer, names []string) (api.Review, error) {
	if err := r.tablesLock.Acquire(ctx); err != nil {
		return api.Review{}, fmt.Errorf("wait for another check: %w", err)
	}
	defer r.tablesLock.Release()
	tables, err := r.currentTables()
	if err != nil {
		return api.Review{}, err
	}

	opened := viewer.open(ctx, r.config.Site.FullView(ctx))
	defer opened.close()
	instances, _ := r.config.Site.OpenOwn(ctx) // The profile of this host says why a configuration cannot be read.
	for _, instance := range instances {
		defer instance.Close()
	}
	opened.useOriginals(ctx, viewer, r.config.Node.ID(), instances)
	var report findings.Report
	var ofHosts []api.Review
	if len(names) == 0 && viewer.HasAllRights() {
		// The first relay of a group must not stand for the others here, because their files can differ.
		report = check.AuditRaftTables(ctx, opened.Site, tables)
		ofHosts = r.checkHosts(ctx, opened.view)
	} else {
		report = check.Audit(ctx, opened.Site, tables, names)
	}
	found := api.Review{
		Problems:  findings.Merge(report.Problems, viewer.unknownRelays(opened.view)),
		Remarks:   report.Remarks,
		Unchecked: report.Unchecked,
	}
	for _, ofHost := range ofHosts {
		found.Problems = findings.Merge(found.Problems, ofHost.Problems)
		found.Remarks = findings.Merge(found.Remarks, ofHost.Remarks)
		found.Unchecked += ofHost.Unchecked
	}
	found.Checked = totalCoverage(report.Checked, ofHosts)
	if len(opened.instances) == 0 || len(ofHosts) == 0 {
		found.Checked.NoOpenRelay = false // Only a relay can search its local tables for senders that they permit.
	}
	if err := context.Cause(ctx); err != nil {
		return api.Review{}, api.Errorf(api.Retry, "the check did not finish: %v", err).Advise("allow it more time with --timeout, or name fewer tables")
	}

	for _, name := range names {
		isReported := slices.ContainsFunc(found.Problems, func(p api.Problem) bool { return p.Table == name })
		if tables(name) == nil && !isReported {
			return api.Review{}, fmt.Errorf("table %s: %w", name, dict.ErrNoTable)
		}
		if len(opened.instances) > 0 && !opened.Checks(name) && !isReported {
			found.Problems = append(found.Problems, r.notChecked(name))
		}
	}
	if len(opened.instances) == 0 {
		found.Problems = append(found.Problems, findings.NotChecked("", noPostfix, `set postfix_config in postraft.cf, or run "postraft check --offline"`))
	}
	if viewer.HasAllRights() {
		found.Notices = append(found.Notices, settings.SlowTables(opened.Site, tables, names)...)
		found.Notices = append(found.Notices, settings.UnlimitedCaches(opened.Site, tables, names, r.suggestedCacheEntries())...)
		found.Notices = append(found.Notices, settings.MirrorAdvice(opened.Site, names)...)
		found.Notices = append(found.Notices, r.fallbackNotices()...)
	} else if len(names) == 0 && !viewer.IsRestricted() {
		found.Notices = append(found.Notices, hostsNotChecked)
	}
	found.Problems = append(found.Problems, findings.LeftOut(found.Unchecked)...)
	found.Problems = namingRelays(found.Problems, opened.view)
	found.Remarks = namingRelays(found.Remarks, opened.view)
	return found, nil
}

// totalCoverage adds the local tables of each host to the raft tables. The relays usually host the same domains.
func totalCoverage(total api.Coverage, ofHosts []api.Review) *api.Coverage {
	for _, ofHost := range ofHosts {
		if ofHost.Checked == nil {
			total.NoOpenRelay = false // The node has not said what it has checked, as when it is down.
			continue
		}
		total.Tables += ofHost.Checked.Tables
		total.LocalTables += ofHost.Checked.Tables
		total.Entries += ofHost.Checked.Entries
		total.Domains = max(total.Domains, ofHost.Checked.Domains)
		total.NoOpenRelay = total.NoOpenRelay && ofHost.Checked.NoOpenRelay
	}
	return &total
}

// checkHosts returns what each node finds on its own host.
func (r *Reviewer) checkHosts(ctx context.Context, view *site.View) []api.Review {
	servers := view.Servers()
	reviews := make([]api.Review, len(servers))
	var asking sync.WaitGroup
	for i, server := range servers {
		asking.Go(func() {
			var err error
			reviews[i], err = r.checkHost(ctx, server)
			if err != nil && view.Unknown[server.Name] == "" {
				problem := api.Problem{
					Kind:    api.Unchecked,
					Message: "the settings and the local tables were not checked, because the node does not answer",
					Hint:    `see "postraft members"`,
				}
				reviews[i].Problems = api.Problems{problem.OnNodes(server.Name)}
			}
		})
	}
	asking.Wait()
	return reviews
}

func (r *Reviewer) checkHost(ctx context.Context, server cluster.Server) (api.Review, error) {
	switch {
	case server.ID == r.config.Node.ID():
		return r.checkOwnHost(ctx)
	case !server.IsAlive:
		return api.Review{}, clustererr.ErrNoMember
	default:
		return r.config.Site.AskForAudit(ctx, server.ID)
	}
}

// CheckFiles returns the problems of this host's configurations, and of its tables outside postraft.
func (r *Reviewer) CheckFiles(ctx context.Context) (api.Review, error) {
	if err := r.filesLock.Acquire(ctx); err != nil {
		return api.Review{}, fmt.Errorf("wait for another check: %w", err)
	}
	defer r.filesLock.Release()
	tables, err := r.currentTables()
	if err != nil {
		return api.Review{}, err
	}

	// The profile of this host says why the configuration of an instance cannot be read.
	own, _ := r.config.Site.OpenOwn(ctx)
	var instances []model.Description
	for _, instance := range own {
		defer instance.Close()
		instances = append(instances, model.Description{
			Tracer:        instance.Tracer(ctx),
			AskServer:     newServerLookup(ctx, instance),
			RaftTable:     instance.RaftTableBehind,
			Mentions:      func() map[string]string { return nil },
			Batch:         func(work func()) { instance.Batch(ctx, work) },
			Relays:        []model.Relay{{Name: r.config.Node.Name(), Config: instance.Config}},
			ReadSource:    func(table string) (model.Source, error) { return r.readSource(ctx, instance, table) },
			LacksDefaults: instance.Snapshot != nil && !instance.Snapshot.Release.IsInstalled,
		})
	}
	report := check.AuditFiles(ctx, model.NewSite(instances, nil), tables)
	return api.Review{Problems: report.Problems, Unchecked: report.Unchecked, Remarks: report.Remarks, Checked: &report.Checked}, nil
}

// readSource returns the source text of a local table. The agent may read only the database of a watched table, and some programs write no
// text at all. A listing of that database then takes the place of the text.
func (r *Reviewer) readSource(ctx context.Context, instance *mta.Instance, table string) (model.Source, error) {
	path, text, err := instance.ReadSource(table)
	if err == nil || errors.Is(err, mta.ErrNewerSource) {
		return model.Source{Path: path, Text: text}, nil // The audit reports a stale database, and checks the text that will replace it.
	}
	database, isWatched := r.watchedDatabase(table)
	if !isWatched {
		return model.Source{}, err
	}
	postfix := postcmd.Commands(instance.Config.Dir())
	listing, listErr := dbfile.List(ctx, postfix, database, dict.SourceOptions{Verbatim: true})
	if listErr != nil {
		return model.Source{}, err // The watcher reports why the database cannot be read.
	}
	return model.Source{Path: dbfile.FileOf(database.String()), Text: listing.Text}, nil
}

// watchedDatabase returns the database that this node watches for a table of main.cf. Its type differs if Postfix redirects the table.
func (r *Reviewer) watchedDatabase(table string) (database dict.Name, isWatched bool) {
	wanted, _ := dbfile.ParseName(dict.TrimProxy(table))
	for _, file := range r.config.Node.WatchedFiles() {
		database, isDatabase := dbfile.ParseName(file.Path)
		if isDatabase && file.Node == r.config.Node.Name() && database.Map == wanted.Map {
			return database, true
		}
	}
	return dict.Name{}, false
}
