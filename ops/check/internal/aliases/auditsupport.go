package aliases

// The audit screen (auditscreen.go) reads its tables from main.cf, and knows only the usual ways in which Postfix rewrites an address. This
// file recognizes the configurations for which that is enough. The aliases of any other site are traced.

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// supportsAuditScreen reports whether the audit screen can follow the mail of an instance. It makes lookups, so it belongs in a batch.
func (s *screen) supportsAuditScreen() bool {
	config := s.instance.Config
	if rewritesDomains(config) || s.hasLocalAliasPatterns() {
		return false
	}
	for _, service := range []*conf.Service{config.Master().Cleanup(), config.Master().Rewrite(), config.QueueManager()} {
		if len(service.Overrides()) > 0 {
			return false
		}
	}
	for _, service := range config.Services() {
		if !s.usesTablesOfMainCF(service) || !s.canReadDeliveryTables(service) {
			return false
		}
	}
	return true
}

// rewritesDomains reports whether Postfix changes the domain of a recipient without a table.
func rewritesDomains(config *conf.Config) bool {
	masquerades := config.Value("masquerade_domains") != "" && appliesToRecipients(config.Value("masquerade_classes"))
	return masquerades || maincf.IsYes(config.Value("append_dot_mydomain"))
}

// recipientCanonicalMaps returns the parameters with the canonical tables for recipients, in the order in which Postfix applies them.
func recipientCanonicalMaps(config *conf.Config) []string {
	var parameters []string
	for _, prefix := range []string{"recipient_canonical", "canonical"} {
		if config.Value(prefix+"_maps") != "" && appliesToRecipients(config.Value(prefix+"_classes")) {
			parameters = append(parameters, prefix+"_maps")
		}
	}
	return parameters
}

// appliesToRecipients reports whether the value of a parameter such as canonical_classes includes the envelope recipient.
func appliesToRecipients(classes string) bool {
	return slices.Contains(dict.Words(strings.ToLower(classes)), "envelope_recipient")
}

// hasLocalAliasPatterns reports whether alias_maps has a regexp or pcre table, some of whose rules local(8) ignores.
func (s *screen) hasLocalAliasPatterns() bool {
	for _, name := range dict.Words(s.instance.Config.Value("alias_maps")) {
		tableType, _, _ := strings.Cut(dict.TrimProxy(dict.TrimDebug(name)), ":")
		if raftTable := s.instance.RaftTable(name); raftTable != "" && s.tables(raftTable) != nil {
			tableType = s.tables(raftTable).Type
		}
		if dict.IsPattern(tableType) {
			return true
		}
	}
	return false
}

// usesTablesOfMainCF reports whether a delivery agent finds the same recipients as main.cf says. It may read them from a mirror.
func (s *screen) usesTablesOfMainCF(service *conf.Service) bool {
	switch service.Command() {
	case "local":
		return s.hasSameTables(service, "alias_maps")
	case "virtual":
		return s.hasSameTables(service, "virtual_mailbox_maps")
	default:
		return true
	}
}

func (s *screen) hasSameTables(service *conf.Service, parameter string) bool {
	isSame := func(a, b string) bool {
		return cmp.Or(s.instance.RaftTable(a), a) == cmp.Or(s.instance.RaftTable(b), b)
	}
	return slices.EqualFunc(dict.Words(service.Value(parameter)), dict.Words(s.instance.Config.Value(parameter)), isSame)
}

// canReadDeliveryTables reports whether the tables that a delivery agent searches for each recipient can be read. They cause no fault, so
// the screen does not search them. But an audit has to say that it could not finish its traces.
func (s *screen) canReadDeliveryTables(service *conf.Service) bool {
	for _, use := range service.Tables() {
		if !slices.Contains([]string{"smtp_generic_maps", "lmtp_generic_maps", "virtual_uid_maps", "virtual_gid_maps"}, use.Parameter) {
			continue
		}
		query := route.Query{Table: use.Table, Key: model.SampleAddress("*"), Direct: service.OpensDirectly(use.Parameter)}
		if _, err := s.tracer.Lookup(query); err != nil {
			return false
		}
	}
	return true
}
