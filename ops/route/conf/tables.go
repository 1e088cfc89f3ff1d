package conf

// This file decides whether a daemon can use a table that its configuration names. The type may be missing from this Postfix, the daemon
// may distrust "proxy:", or proxymap(8) may refuse the table.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/proxy"
)

// A TableUse is one table that a daemon opens. The members of a unionmap or pipemap count as separate tables.
type TableUse = catalog.Use

// OpensDirectly reports whether the daemon distrusts the tables in a parameter, because they decide with whose
// privileges mail is delivered. It then ignores "proxy:", and skips pattern rules with $number (DICT_FLAG_PARANOID).
func (s *Service) OpensDirectly(parameter string) bool {
	return slices.Contains(catalog.Named(parameter).Readers, catalog.Reader{Program: s.command, Proxy: catalog.RefusesProxy})
}

// CheckTable returns the problem that makes every lookup of the daemon in a table fail, or nil.
func (s *Service) CheckTable(use TableUse, exists ExistsFunc) *Problem {
	opened := use.Table
	if s.OpensDirectly(use.Parameter) {
		opened = dict.TrimProxy(opened)
	}

	// A daemon connects to a socketmap server only after it has entered its chroot jail, which is the queue directory.
	socket, isAbsolute := strings.CutPrefix(opened, "socketmap:unix:/")
	if isAbsolute && s.chrooted {
		opened = "socketmap:unix:" + socket
	}

	refused, isRefused := s.refusals[opened]
	if isRefused {
		return s.tableProblem(use, refused)
	}
	if unusable := s.whyUnusable(use.Parameter, opened); unusable.fault != "" {
		return s.tableProblem(use, unusable)
	}
	if use.Write || exists == nil || dict.IsDeferLookup(opened) || exists(opened) {
		return nil
	}
	return s.tableProblem(use, refusal{kind: MissingTable, fault: "does not exist", hint: hintForMissing(opened)})
}

// tableProblem returns the problem of a table that the daemon fails to open.
func (s *Service) tableProblem(use TableUse, why refusal) *Problem {
	return &Problem{
		Kind:        why.kind,
		Service:     s.String(),
		Parameter:   use.Parameter,
		Table:       use.Table,
		Message:     fmt.Sprintf("%s in %s %s", use.Table, use.Parameter, why.fault),
		Fault:       why.fault,
		Hint:        why.hint,
		HintedTable: why.hintedTable,
		Fatal:       s.enabled("daemon_table_open_error_is_fatal"),
	}
}

// whyUnusable says why the daemon cannot use a table that it opens under the given name. The fault is empty if it can.
func (s *Service) whyUnusable(parameter, opened string) refusal {
	bare := dict.TrimProxy(opened)
	typ, _, _ := strings.Cut(bare, ":")
	isRaft := typ == dict.RaftType
	isRemote := typ == "tcp" || typ == "socketmap" || typ == "memcache"

	why := refusal{kind: UnusableTable}
	switch {
	case (isRaft || isRemote) && s.OpensDirectly(parameter):
		why.fault = "is not available to " + s.command + "(8), which does not trust another process with this table"
		why.hint = `use a local file, such as one that "mirror" in postraft.cf keeps up to date`
		if isRaft {
			why.hint = `give it a mirror: run "postraft adopt --apply --repair" on each relay, or ` + why.hint
		}
	case isRaft && bare == opened:
		why.fault = `lacks "proxy:"`
		why.hint = "write proxy:" + bare
		why.hintedTable = bare
	case isRaft && s.config.stockProxymap:
		why.fault = "is not available, because master.cf runs Postfix's own proxymap(8)"
		why.hint = "put postraft_proxymap into master.cf; see postraft-proxymap(8)"
	case isRaft || s.config.aliases[bare] != "":
		return refusal{}
	case s.config.Redirects(typ):
		why.fault, why.hint = s.config.whyNotRedirected(typ)
	case !s.config.supports(typ):
		why.fault = "has a type that this Postfix does not support"
		why.hint = `install the package for the type; "postconf -m" lists the types`
	}
	return why
}

func hintForMissing(table string) string {
	typ, _, _ := strings.Cut(dict.TrimProxy(table), ":")
	switch {
	case typ == dict.RaftType:
		// Only the history shows whether the table was dropped or renamed. An import of an older file would then lose entries.
		return `correct the name, or run "postraft status" on the relay, which says how to restore or create the table`
	case typ == "socketmap":
		return "start the server; a daemon in a chroot jail finds its socket only below queue_directory"
	case dict.DatabaseSuffix(typ) != "":
		return "correct the name, or build the table with postmap(1) or postalias(1)"
	default:
		return "correct the name, or create the table"
	}
}

// A proxyService is the service that opens the tables with "proxy:" for reading, or that for writing.
type proxyService struct {
	name      string
	parameter string          // lists the approved tables
	approval  *proxy.Approval // nil if it is not known which tables are approved
	byAgent   bool            // postraft.cf provides the approval
	missing   bool            // nothing provides the service
	isStock   bool            // the program is Postfix's own
	raftOnly  bool            // the program is postraft's, and has no access to Postfix's own
}

// findProxy returns the proxymap or proxywrite service.
func (c *Config) findProxy(nameParameter, defaultName, parameter string) proxyService {
	p := proxyService{
		name:      cmp.Or(c.Value(nameParameter), defaultName),
		parameter: parameter,
	}

	service := c.transports[p.name]
	switch {
	case service != nil:
		p.approval = service.approval(parameter)
		p.isStock = service.command == "proxymap"
		p.raftOnly = strings.HasPrefix(service.command, "postraft") && !service.hasPassthrough()
	case !c.ownSockets:
		// A name with a slash is a socket outside master(8)'s directories, which another agent may provide.
		p.missing = !strings.Contains(p.name, "/")
	case parameter == "proxy_read_maps" && c.socketApproval != nil:
		p.approval = c.socketApproval
		p.byAgent = true
	case parameter == "proxy_read_maps":
		p.approval = c.master.approval(parameter)
	}
	return p
}

// hasPassthrough reports whether a front end of postraft passes other tables on to the stock proxymap(8).
func (s *Service) hasPassthrough() bool {
	return slices.ContainsFunc(s.arguments, func(argument string) bool {
		return strings.HasPrefix(argument, "--passthrough")
	})
}

// approval returns the tables that a proxymap service approves, or nil if the parameter is not known.
func (s *Service) approval(parameter string) *proxy.Approval {
	list, ok := s.lookup(parameter)
	if !ok {
		return nil
	}
	lists := []string{list}
	if parameter == "proxy_read_maps" && s.atLeast(3, 11) {
		for _, class := range dict.Words(s.Value("smtpd_restriction_classes")) {
			lists = append(lists, s.Value(class))
		}
	}
	return proxy.ParseApproval(lists...)
}

// A refusal says why a daemon or its proxy service does not open a table.
type refusal struct {
	kind        ProblemKind
	fault       string // completes a sentence about the table
	hint        string
	hintedTable string // see Problem.HintedTable
}

// checkApproval records it if the daemon cannot open a table through the proxy service.
func (s *Service) checkApproval(use TableUse, p proxyService) {
	bare := dict.TrimProxy(use.Table)
	if bare == use.Table || s.OpensDirectly(use.Parameter) {
		return
	}
	alias := s.config.aliases[bare]
	isRaft := strings.HasPrefix(bare, dict.RaftType+":") || alias != ""
	isApproved := p.approval == nil || p.approval.Allows(bare) ||
		(p.byAgent && alias != "" && p.approval.Allows(dict.RaftType+":"+alias))

	refused := refusal{kind: UnusableTable}
	switch {
	case p.missing:
		refused.fault = "needs the service " + p.name + ", which master.cf lacks"
		refused.hint = "add the service; see postraft-proxymap(8)"
	case !isApproved:
		refused.kind = UnapprovedTable
		refused.fault = "is not approved by " + p.parameter
		refused.hint = "add " + use.Table + " to " + p.parameter
		refused.hintedTable = bare
	case p.raftOnly && !isRaft:
		refused.fault = "is not a raft table, and the service " + p.name + " serves no others"
		refused.hint = "give postraft_proxymap the option --passthrough; see postraft-proxymap(8)"
	default:
		return
	}

	// Since Postfix 3.11, a refused table fails only its own lookups (dict_proxy_open). Before, the daemon exits. In every
	// version, it waits for a missing service forever.
	if s.atLeast(3, 11) && !p.missing {
		s.refusals[use.Table] = refused
		return
	}
	problem := s.tableProblem(use, refused)
	problem.Fatal = true
	s.add(*problem)
}
