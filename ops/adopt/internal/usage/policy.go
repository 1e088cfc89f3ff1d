package usage

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/postfix/catalog"
)

// Not every program of Postfix can use proxy:raft:. Some refuse proxy:, some run as the calling user, and some misbehave when a lookup
// fails. Package catalog has these facts. This file turns them into a policy for each parameter.
//
// Most of those programs can read a mirror instead.

// A policy says whether the tables in a parameter can become raft tables.
type policy struct {
	staysBecause  string // why they cannot; empty if they can
	help          string // what the operator can do about that
	acceptsMirror bool   // a mirror can replace them
	isCache       bool   // a cache that Postfix daemons write; its raft table starts empty
	note          string // advice for tables that can become raft tables
	hasPasswords  bool   // the values are secret, whatever the permissions of the file
}

// HostCache is the reason why a cache stays as it is.
const HostCache = "a per-host cache"

const (
	helpMirror      = "a mirror can keep the file in sync with a raft table; see --apply, and MIRRORS in postraft-proxymap(8)"
	helpCommands    = "with a mirror, anyone who can change the raft table could run commands on this host"
	admitsOnFailure = "postscreen(8) skips the rest of its access list when a lookup fails, and lets denied clients in"
)

// sharedRefusals is the warning for the cache in which smtp(8) or lmtp(8) remembers the passwords that a server has refused.
const sharedRefusals = "warning: if a server refuses the login of one relay, all relays stop trying that password, and defer the mail " +
	"for that server; to keep this cache local, add --except "

// cacheNotes says what sharing a cache means, by parameter.
var cacheNotes = map[string]string{
	"address_verify_map": "without a quorum, this relay shares its results later; on standby, it starts with an empty cache and probes " +
		"addresses again, which needs the mailbox server; old entries expire, so set address_verify_cache_cleanup_interval = 0",
	"postscreen_cache_map": "without a quorum, this relay shares its results later; on standby, it starts with an empty cache and tests " +
		"clients again; old entries expire, so set postscreen_cache_cleanup_interval = 0",
	"smtp_sasl_auth_cache_name": sharedRefusals + "smtp_sasl_auth_cache_name",
	"lmtp_sasl_auth_cache_name": sharedRefusals + "lmtp_sasl_auth_cache_name",
}

// catalogPolicy returns the policy that follows from the catalog. With the zero policy, tables can become raft tables.
func catalogPolicy(param string) policy {
	entry := catalog.Named(param)
	switch entry.Values {
	case catalog.HostCache:
		return policy{staysBecause: HostCache}
	case catalog.SharedCache:
		return policy{isCache: true, note: cacheNotes[param]}
	case catalog.PrivateKeys:
		return policy{staysBecause: "built with postmap -F: it holds private keys", hasPasswords: true}
	case catalog.Password:
		return policy{hasPasswords: true}
	}

	for _, reader := range entry.Readers {
		switch {
		case reader.Proxy == catalog.AcceptsProxy:
			continue
		case reader.Proxy == catalog.OpensTooEarly:
			return policy{staysBecause: whyNoProxy(reader)}
		case entry.Values == catalog.Command:
			return policy{staysBecause: whyNoProxy(reader), help: helpCommands}
		default:
			return policy{staysBecause: whyNoProxy(reader), help: helpMirror, acceptsMirror: true}
		}
	}
	return policy{}
}

// whyNoProxy says why a program needs a file.
func whyNoProxy(reader catalog.Reader) string {
	switch reader.Proxy {
	case catalog.RunsAsCaller:
		return "read by commands that run as the calling user (" + reader.Program + "), who cannot connect to proxymap(8)"
	case catalog.OpensTooEarly:
		return "Postfix opens it before proxy: is available"
	case catalog.AdmitsOnFailure:
		return admitsOnFailure
	case catalog.ExitsOnFailure:
		return reader.Program + "(8) does not start when a lookup fails"
	default:
		return reader.Program + "(8) refuses proxy: here"
	}
}

// policyIn returns the policy for a parameter of the service name/type, or of main.cf if service is empty. Commands and other daemons
// never see the options of a service, so only its own daemon can need a mirror there.
func (s Scanner) policyIn(settings *observe.Settings, service, param string) policy {
	general := s.policy(settings, param)
	daemon, isService := settings.Service(service)
	if !isService || !general.acceptsMirror {
		return general
	}
	needsFile := slices.ContainsFunc(catalog.Named(param).Readers, func(reader catalog.Reader) bool {
		return reader.Program == daemon.Command() && reader.Proxy != catalog.AcceptsProxy
	})
	if needsFile || param == "mynetworks" && daemon.Command() == "postscreen" {
		return general
	}
	return policy{}
}

// policy returns the policy for a parameter, which may depend on other settings.
func (s Scanner) policy(settings *observe.Settings, param string) policy {
	if param == "fast_flush_domains" {
		return policy{
			staysBecause:  "postqueue -s reads it as the calling user, who cannot connect to proxymap(8)",
			help:          helpMirror + "; or, if nobody needs ETRN or postqueue -s, make fast_flush_domains empty",
			acceptsMirror: true,
		}
	}
	if param == "virtual_mailbox_maps" && !s.needsVirtualDaemon(settings) {
		return policy{}
	}
	if param == "mynetworks" && screensAfterMynetworks(settings) {
		return policy{staysBecause: "permit_mynetworks uses it: " + admitsOnFailure, help: helpMirror, acceptsMirror: true}
	}
	return catalogPolicy(param)
}

// needsVirtualDaemon reports whether virtual(8) must be able to read its mailboxes. Once it has a mirror, it keeps that, because the queue
// may still have mail for it.
func (s Scanner) needsVirtualDaemon(settings *observe.Settings) bool {
	name, _, _ := strings.Cut(settings.Value("virtual_transport"), ":")
	service, exists := settings.Service(name + "/unix")
	isDefault := !exists || service.Command() == "virtual"

	// The scanned settings may lack the options that a migration has added, so the host's own record has to tell.
	hasMirror := slices.ContainsFunc(s.Host.Record.Assignments, func(assigned migration.Assignment) bool {
		return strings.HasSuffix(assigned.Parameter, "/virtual_mailbox_maps")
	})
	return isDefault || hasMirror || s.Host.IsVirtualInUse
}

// screensAfterMynetworks reports whether a postscreen_access_list continues after permit_mynetworks.
func screensAfterMynetworks(s *observe.Settings) bool {
	return slices.ContainsFunc(s.Parameters, func(parameter *observe.Parameter) bool {
		if parameter.Name != "postscreen_access_list" {
			return false
		}
		words := dict.Words(strings.ToLower(parameter.Expanded))
		return len(words) > 1 && slices.Contains(words[:len(words)-1], "permit_mynetworks")
	})
}
