package forecast

import (
	"net/netip"
	"strings"

	"postraft/dict"
	"postraft/ops/internal/stale/stalerule"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// This file chooses the messages to trace: a few domains of each class, and each way into Postfix.

const (
	inventedUser   = "postraftnewrecipient" // It has no character that could be a recipient delimiter.
	inventedDomain = "postraft.invalid"

	maxSampledDomains = 3

	// maxScannedKeys limits the search for domains, which may share a large table with the aliases.
	maxScannedKeys = 10_000

	sendmail = "sendmail(1)"
)

// A domain is a domain of some class.
type domain struct {
	name string

	// inventedFor is the list that is assumed to have the name, because its real domains are not known. It is nil for a real domain.
	inventedFor *stalerule.DomainSource
}

// sampleDomains returns a few domains of a class. It prefers those without a catch-all, because these have unknown recipients.
func sampleDomains(class stalerule.Class, tables Tables) []domain {
	var domains []domain
	for _, list := range class.Lists {
		if list.Negated {
			continue
		}
		names, isComplete := namesIn(list, tables)
		for _, name := range names {
			if len(domains) < maxSampledDomains && !hasCatchAll(name, list, tables) {
				domains = append(domains, domain{name: name})
			}
		}
		if len(names) == 0 && !isComplete {
			domains = append(domains, domain{name: inventedDomain, inventedFor: &list})
		}
	}
	return domains
}

// namesIn returns domains that a list has, and whether those are all.
func namesIn(list stalerule.DomainSource, tables Tables) (names []string, isComplete bool) {
	if list.RaftTable == "" {
		return list.Names, !list.IsUnknown
	}
	isComplete = true
	scanned := 0
	for key := range tables.Entries(list.RaftTable) {
		scanned++
		if scanned > maxScannedKeys {
			return names, false
		}
		switch name := string(key); {
		case strings.Contains(name, "@"):
		case strings.Index(name, ".") > 0:
			names = append(names, name)
		default:
			isComplete = false // This may be a line of a pattern table.
		}
	}
	return names, isComplete
}

// hasCatchAll reports whether the table that lists a domain also has a catch-all for it.
func hasCatchAll(name string, list stalerule.DomainSource, tables Tables) bool {
	_, found, _ := tables.Lookup(list.RaftTable, []byte("@"+name))
	return found
}

// entrancesOf returns a message without a recipient for each service that receives mail, and each kind of client that it may have.
func entrancesOf(config *conf.Config) []route.Mail {
	var entrances []route.Mail
	for _, service := range config.Services() {
		name := service.String()
		switch {
		case service.Command() == "pickup":
			entrances = append(entrances, route.Mail{Service: name})
		case service.Command() != "smtpd" && service.Command() != "postscreen", isInternal(service):
		default:
			entrances = append(entrances, route.Mail{Service: name})
			for _, client := range nearbyClients(service.Server()) {
				entrances = append(entrances, route.Mail{Service: name, Client: client.String()})
			}
			if strings.EqualFold(service.Server().Value("smtpd_sasl_auth_enable"), "yes") {
				entrances = append(entrances, route.Mail{Service: name, Login: inventedUser})
			}
		}
	}
	return entrances
}

// nearbyClients returns the address of this host, which can reach a service on loopback, and another from mynetworks if that lacks it.
func nearbyClients(server *conf.Service) []netip.Addr {
	localhost := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	clients := []netip.Addr{localhost}
	for _, word := range dict.Words(server.Value("mynetworks")) {
		if !strings.Contains(word, "/") {
			word += "/32"
		}
		network, err := netip.ParsePrefix(word)
		switch {
		case err != nil:
		case network.Contains(localhost):
			return []netip.Addr{localhost}
		case len(clients) == 1:
			clients = append(clients, network.Addr())
		}
	}
	return clients
}

// isInternal reports whether an SMTP service gets only mail that has passed postscreen(8) or a content filter.
func isInternal(service *conf.Service) bool {
	filter, overridesFilter := service.Overrides()["content_filter"]
	endsFilter := overridesFilter && filter == "" || strings.Contains(service.Value("receive_override_options"), "no_unknown_recipient_checks")
	return strings.HasSuffix(service.String(), "/pass") || endsFilter && !service.IsPublic()
}

// isSendmail reports whether a message is submitted on this host.
func (f *forecaster) isSendmail(mail route.Mail) bool {
	pickup := f.setup.Config.Pickup()
	return pickup != nil && mail.Service == pickup.String()
}
