package aliases

// An audit normally traces each alias, which simulates all of Postfix for it. The "audit screen" is a prefilter that saves most of those
// traces by looking the aliases up directly. But it reads only the tables of main.cf, and knows only the usual ways to rewrite an address.
//
// This file decides whether a configuration is ordinary enough for the prefilter. These settings rule it out, for example:
//
//	masquerade_domains, with envelope_recipient in masquerade_classes    rewrites recipients without a table
//	alias_maps = regexp:/etc/aliases.re                                  local(8) ignores some of its rules
//	-o virtual_alias_maps=hash:/etc/other for cleanup in master.cf       is not in main.cf
//
// Answering "no" is always safe: the audit then traces every alias, and is merely slower.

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

// supportsAuditScreen reports whether the prefilter gives correct results for a Postfix instance. It makes table lookups, so like all
// lookups of an audit it must run inside Batch.
func (s *screen) supportsAuditScreen() bool {
	config := s.instance.Config
	if rewritesDomains(config) || s.hasLocalAliasPatterns() || hasRoutingOverrides(config) {
		return false
	}
	for _, service := range config.Services() {
		if s.overridesRecipientTables(service) || !s.canReadDeliveryTables(service) {
			return false
		}
	}
	return true
}

// hasRoutingOverrides reports whether master.cf has any -o option for cleanup(8), trivial-rewrite(8) or the queue manager.
func hasRoutingOverrides(config *conf.Config) bool {
	for _, service := range []*conf.Service{config.Master().Cleanup(), config.Master().Rewrite(), config.QueueManager()} {
		if len(service.Overrides()) > 0 {
			return true
		}
	}
	return false
}

// rewritesDomains reports whether Postfix changes the domain of a recipient without a table.
func rewritesDomains(config *conf.Config) bool {
	masquerades := config.Value("masquerade_domains") != "" && appliesToRecipients(config.Value("masquerade_classes"))
	return masquerades || maincf.IsYes(config.Value("append_dot_mydomain"))
}

// recipientCanonicalMaps returns the parameters with the canonical tables for recipients, in the order in which Postfix applies them.
func recipientCanonicalMaps(config *conf.Config) []string {
	var parameters []string
	if config.Value("recipient_canonical_maps") != "" && appliesToRecipients(config.Value("recipient_canonical_classes")) {
		parameters = append(parameters, "recipient_canonical_maps")
	}
	if config.Value("canonical_maps") != "" && appliesToRecipients(config.Value("canonical_classes")) {
		parameters = append(parameters, "canonical_maps")
	}
	return parameters
}

// appliesToRecipients reports whether the value of a parameter such as canonical_classes includes the envelope recipient.
func appliesToRecipients(classes string) bool {
	return slices.Contains(dict.Words(strings.ToLower(classes)), "envelope_recipient")
}

// hasLocalAliasPatterns reports whether alias_maps has a regexp or pcre table, some of whose rules local(8) ignores.
func (s *screen) hasLocalAliasPatterns() bool {
	for _, table := range dict.Words(s.instance.Config.Value("alias_maps")) {
		if dict.IsPattern(s.typeOfTable(table)) {
			return true
		}
	}
	return false
}

// typeOfTable returns the type of a table's content, such as "regexp". For proxy:raft:aliases, it is the type of that raft table.
func (s *screen) typeOfTable(table string) string {
	if raftTable := s.instance.RaftTable(table); raftTable != "" && s.tables(raftTable) != nil {
		return s.tables(raftTable).Type
	}
	tableType, _, _ := strings.Cut(dict.TrimProxy(dict.TrimDebug(table)), ":")
	return tableType
}

// overridesRecipientTables reports whether master.cf gives local(8) or virtual(8) other tables of recipients than main.cf does.
func (s *screen) overridesRecipientTables(service *conf.Service) bool {
	switch service.Command() {
	case "local":
		return !s.matchesMainCF(service, "alias_maps")
	case "virtual":
		return !s.matchesMainCF(service, "virtual_mailbox_maps")
	default:
		return false
	}
}

// matchesMainCF reports whether a service has the same tables in a parameter as main.cf. Two names for one raft table count as the same.
func (s *screen) matchesMainCF(service *conf.Service, parameter string) bool {
	isSame := func(a, b string) bool {
		return cmp.Or(s.instance.RaftTable(a), a) == cmp.Or(s.instance.RaftTable(b), b)
	}
	ofService := dict.Words(service.Value(parameter))
	ofMainCF := dict.Words(s.instance.Config.Value(parameter))
	return slices.EqualFunc(ofService, ofMainCF, isSame)
}

// canReadDeliveryTables makes a test lookup in each table that a delivery agent searches for every recipient. The prefilter skips those
// tables, because their entries give an audit nothing to report. But an audit must report an unreadable table, and only traces notice one.
func (s *screen) canReadDeliveryTables(service *conf.Service) bool {
	deliveryParameters := []string{"smtp_generic_maps", "lmtp_generic_maps", "virtual_uid_maps", "virtual_gid_maps"}
	for _, use := range service.Tables() {
		if !slices.Contains(deliveryParameters, use.Parameter) {
			continue
		}
		query := route.Query{Table: use.Table, Key: model.SampleAddress("*"), Direct: service.OpensDirectly(use.Parameter)}
		if _, err := s.tracer.Lookup(query); err != nil {
			return false
		}
	}
	return true
}
