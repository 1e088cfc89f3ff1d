package review

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"postraft/cluster"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/route"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// Route traces what a relay would do with a message. Unless the mail names one, that is this node if it has Postfix, and otherwise the
// first relay that takes the message. For a caller that is restricted to some tables or domains, the trace hides all other entries.
func (s Session) Route(ctx context.Context, mail route.Mail) (route.Result, error) {
	if err := s.caller.Require(auth.Authenticated, ""); err != nil {
		return route.Result{}, err
	}
	viewer := ViewerOf(s.caller)
	if err := viewer.authorizeRoute(mail); err != nil {
		return route.Result{}, err
	}
	viewer.searched = &sync.Map{}
	result, err := s.reviewer.routeOnAny(ctx, viewer, mail)
	// The trace would report a refused lookup as a fault of the table.
	if refusal := viewer.Node.Memory.Err(); refusal != nil {
		return route.Result{}, refusal
	}
	if err != nil {
		return route.Result{}, err
	}
	viewer.addLastChanges(result.Steps)
	s.reviewer.addStaleRemarks(viewer, &result)
	return result, nil
}

func (r *Reviewer) routeOnAny(ctx context.Context, viewer Viewer, mail route.Mail) (route.Result, error) {
	if mail.Node != "" && mail.Node != r.config.Node.Name() && mail.Node != r.config.Node.ID() {
		view := r.config.Site.FullView(ctx)
		member, err := findMember(view, mail)
		if err != nil {
			return route.Result{}, err
		}
		return viewer.routeOn(ctx, view, member, mail)
	}

	result, err := r.routeHere(ctx, viewer, mail)
	if !api.HasKind(err, api.Config) || mail.Node != "" || mail.ConfigDir != "" {
		return result, err
	}
	view := r.config.Site.FullView(ctx)
	if len(view.Groups) == 0 || len(view.MembersOn(r.config.Node.ID())) > 0 {
		return route.Result{}, err
	}
	return viewer.routeElsewhere(ctx, view, mail)
}

// routeHere traces a message with this host's own configuration, which has more than its profile.
func (r *Reviewer) routeHere(ctx context.Context, viewer Viewer, mail route.Mail) (route.Result, error) {
	if err := r.authorizeConfigDir(ctx, viewer, mail.ConfigDir); err != nil {
		return route.Result{}, err
	}
	instance, err := r.config.Postfix.OpenDir(ctx, mail.ConfigDir)
	if err != nil {
		return route.Result{}, err
	}
	defer instance.Close()

	files := instance.Tracer(ctx)
	if !viewer.HasAllRights() {
		files.ReadRecipients = mta.ReadPublicRecipients
	}
	originals := &originalAsker{ctx: ctx, viewer: viewer, instance: instance}
	tracer := originals.withOriginals(viewer.Tracer(instance.Setup, files))
	tracer = r.withStaleRule(viewer, originals, tracer)
	tracer = r.withFallbackRule(originals, tracer)
	tracer = r.withDeferLookup(originals.instance, tracer)
	var result route.Result
	instance.Batch(ctx, func() { result, err = tracer.Trace(mail) })
	result.Node = r.config.Node.Name()
	result.Remarks = slices.Concat(result.Remarks, originals.remarks, fallbackRemarks(viewer, instance, result.Result))
	if instance.IsStopped() {
		result.Remarks = append(result.Remarks, "Postfix is not running. The answer holds once it has been started.")
	}
	if !instance.Config.HasMasterCF() && instance.Config.Value("mail_version") != "" {
		result.Remarks = append(result.Remarks, "There is no master.cf, so the stock services are assumed.")
	}
	return result, err
}

// routeElsewhere traces a message for a node without Postfix. A site can have relays that take no mail from outside, so it prefers one that
// accepts the message, and then one that uses raft tables.
func (v Viewer) routeElsewhere(ctx context.Context, view *site.View, mail route.Mail) (route.Result, error) {
	groups := slices.Clone(view.Groups)
	slices.SortStableFunc(groups, func(a, b *site.Group) int { return cmp.Compare(len(b.Uses), len(a.Uses)) })
	var first route.Result
	for i, group := range groups {
		position := slices.IndexFunc(group.Members, func(member *site.Member) bool { return member.IsAlive })
		result, err := v.routeOn(ctx, view, group.Members[max(position, 0)], mail)
		if err != nil || result.Result == route.Accepted && (i == 0 || len(group.Uses) > 0) {
			return result, err
		}
		if i == 0 {
			first = result
		}
	}
	return first, nil
}

// routeOn traces a message with the profile of another relay.
func (v Viewer) routeOn(ctx context.Context, view *site.View, member *site.Member, mail route.Mail) (route.Result, error) {
	reader := view.Open(ctx, member)
	defer reader.Close()
	tracer := v.Tracer(member.Setup, reader.Tracer())
	var result route.Result
	var err error
	reader.Batch(func() { result, err = tracer.Trace(mail) })

	result.Node = member.Name
	remark := "This is the answer of the relay " + member.Name + "."
	if !member.IsAlive {
		remark = "This is the answer of the relay " + member.Name + ", which is down, by its last known configuration."
	}
	result.Remarks = append(result.Remarks, remark)
	return result, err
}

func findMember(view *site.View, mail route.Mail) (*site.Member, error) {
	servers := view.Servers()
	position := slices.IndexFunc(servers, func(server cluster.Server) bool { return server.Name == mail.Node || server.ID == mail.Node })
	if position < 0 {
		return nil, api.Errorf(api.Usage, "the cluster has no node %q", mail.Node).Advise("see: postraft members")
	}
	server := servers[position]
	for _, member := range view.MembersOn(server.ID) {
		if mail.ConfigDir == "" || filepath.Clean(mail.ConfigDir) == member.Config.Dir() {
			return member, nil
		}
	}
	why := cmp.Or(view.Unknown[server.Name], "it has no such Postfix instance")
	return nil, api.Errorf(api.Config, "cannot trace on %s: %s", server.Name, why).Advise("see: postraft members --postfix")
}

// Tracer returns a tracer over the current raft tables that shows only what the caller may see. others reads everything else.
func (v Viewer) Tracer(setup mta.Setup, others route.Tracer) route.Tracer {
	raft := mta.RaftTables{
		Lookup: v.lookupForRoute,
		Exists: func(table string) bool {
			_, exists := v.Node.FSM().State().Table(table)
			return exists
		},
	}
	return v.restrict(setup, setup.WithRaftTables(others, raft))
}

// restrict returns a tracer that shows only what the caller may see.
func (v Viewer) restrict(setup mta.Setup, tracer route.Tracer) route.Tracer {
	if v.IsRestricted() {
		tracer.ReadRecipients = nil
		tracer.Foreign = v.IsForeignAddress
		tracer.Hidden = func(table, key string) bool {
			raftTable := setup.RaftTable(table)
			return raftTable == "" || !v.CanSeeKey(raftTable, []byte(key))
		}
	}
	return tracer
}

// addLastChanges completes the entries in the steps of a trace. Searching the history for every lookup would be slow.
func (v Viewer) addLastChanges(steps []route.Step) {
	for _, step := range steps {
		entry := step.Entry
		if entry == nil {
			continue
		}
		change := v.Node.LastChange(tables.Explanation{
			Table: entry.Table,
			Type:  v.Node.TypeOf(entry.Table, ""),
			Asked: entry.Key,
			Line:  entry.Line,
			Rule:  entry.Rule,
		})
		entry.Changed = change.Time
		entry.Node = change.Node
		entry.Token = change.Token
		entry.User = change.User
	}
}

// authorizeConfigDir returns an error unless the caller may choose the Postfix instance in a directory.
//
// A configuration makes the agent read the files and contact the servers that it names. A token may therefore choose
// only among the instances that root has set up. The refusal does not tell whether the directory exists.
func (r *Reviewer) authorizeConfigDir(ctx context.Context, viewer Viewer, dir string) error {
	if dir == "" {
		return nil
	}
	if !filepath.IsAbs(dir) {
		return api.Errorf(api.Usage, "the configuration directory %q is not an absolute path", dir)
	}
	if viewer.HasAllRights() {
		return nil
	}

	known := r.config.Postfix.Directories(ctx)
	if !slices.Contains(known, filepath.Clean(dir)) {
		return auth.Denied("a token can only trace the Postfix instances of this relay: %s", strings.Join(known, ", "))
	}
	return nil
}

func (v Viewer) authorizeRoute(mail route.Mail) error {
	if mail.To == "" {
		return api.Errorf(api.Usage, "the address is missing")
	}
	// The outcome would reveal which senders, clients and logins other tables list.
	if v.IsRestricted() && mail != (route.Mail{To: mail.To, Node: mail.Node}) {
		return v.onlyRecipientError()
	}
	if v.IsForeignAddress(route.Bare(mail.To)) {
		return auth.Denied("the token %s is restricted to addresses of %s", v.Name(), strings.Join(v.Domains(), ", "))
	}
	return nil
}

// onlyRecipientError says why a restricted caller can give only the recipient of a message.
func (v Viewer) onlyRecipientError() error {
	if v.Caller.IsRestricted() {
		return auth.Denied("the token %s is limited to tables or domains, so it can give only the recipient", v.Name())
	}
	table, parameters := v.MixedPasswordTable()
	return auth.Denied("the token %s can give only the recipient, because table %s holds passwords and is also used by %s",
		v.Name(), table, strings.Join(parameters, ", ")).
		Advise("move the other entries into a table of their own, or run the command on a relay without a token")
}

// lookupForRoute answers a query of a trace from a raft table. It ignores the caller's rights, because the
// trace must follow Postfix exactly. Package route then hides what the caller may not see.
func (v Viewer) lookupForRoute(table string, query route.Query, flags dict.Flags) (route.Answer, error) {
	if query.Partial && dict.IsPattern(v.Node.TypeOf(table, "")) {
		return route.Answer{Skipped: true}, nil
	}
	if v.searched != nil {
		v.searched.Store(table, true)
	}
	lookup, err := v.Node.Probe(table, []byte(query.Key), flags|dict.FoldFix)
	if err != nil {
		return route.Answer{}, err
	}
	if !lookup.Found {
		return route.Answer{}, nil
	}
	if err := v.Node.Memory.ReserveReply([]byte(lookup.Value)); err != nil {
		return route.Answer{}, err
	}

	entry := &route.Entry{
		Table: table,
		Line:  lookup.Line,
		Rule:  lookup.Rule,
	}
	if !dict.IsPattern(lookup.Type) {
		entry.Key = lookup.Asked
	}
	return route.Answer{Found: true, Value: lookup.Value, Entry: entry}, nil
}
