package forecast

import (
	"net/netip"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/route"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

// This file chooses the messages that a forecast traces. Each goes to an invented user in a sample domain of an address class, such as
// relay_domains. It is sent through each entrance of Postfix: sendmail(1), and every SMTP service with an outside client, a client from
// mynetworks and, if the service offers SASL, one that has logged in.

const (
	inventedUser   = "postraftnewrecipient" // It has no character that could be a recipient delimiter.
	inventedDomain = "postraft.invalid"

	maxSampledDomains = 3

	// maxScannedKeys limits the search for domains, which may share a large table with the aliases.
	maxScannedKeys = 10_000

	sendmail = "sendmail(1)"
)

// A domain is the recipient domain of a traced message.
type domain struct {
	name string

	// inventedFor is the list that is assumed to have the name, because its real domains are not known. It is nil for a real domain.
	inventedFor *stalerule.DomainSource
}

// sampleDomains returns a few domains of a class. It skips those with a catch-all, which have no unknown recipients. For a list whose
// domains cannot be read, it invents one.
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
		name := string(key)
		if strings.Contains(name, "@") {
			continue // This is an alias that shares the table.
		}
		if strings.Index(name, ".") > 0 {
			names = append(names, name)
		} else {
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

// Entrances returns a message without a recipient for each service that receives mail, and each kind of client that it may have.
func Entrances(config *conf.Config) []route.Mail {
	var entrances []route.Mail
	for _, service := range config.Services() {
		switch service.Command() {
		case "pickup":
			entrances = append(entrances, route.Mail{Service: service.String()})
		case "smtpd", "postscreen":
			if !isInternal(service) {
				entrances = append(entrances, smtpEntrances(service)...)
			}
		}
	}
	return entrances
}

// smtpEntrances returns a message from each kind of client of an SMTP service. The first is from an outside client.
func smtpEntrances(service *conf.Service) []route.Mail {
	name := service.String()
	entrances := []route.Mail{{Service: name}}
	for _, client := range nearbyClients(service.Server()) {
		entrances = append(entrances, route.Mail{Service: name, Client: client.String()})
	}
	if maincf.IsYes(service.Server().Value("smtpd_sasl_auth_enable")) {
		entrances = append(entrances, route.Mail{Service: name, Login: inventedUser})
	}
	return entrances
}

// nearbyClients returns 127.0.0.1, which can reach a service that listens only on loopback. If mynetworks does not include that address,
// the result also has the first address from mynetworks, so that one client is trusted.
func nearbyClients(server *conf.Service) []netip.Addr {
	localhost := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	var trusted []netip.Addr
	for _, word := range dict.Words(server.Value("mynetworks")) {
		if !strings.Contains(word, "/") {
			word += "/32"
		}
		network, err := netip.ParsePrefix(word)
		if err != nil {
			continue // The word is a table, a file or a host name.
		}
		if network.Contains(localhost) {
			return []netip.Addr{localhost}
		}
		trusted = append(trusted, network.Addr())
	}
	if len(trusted) == 0 {
		return []netip.Addr{localhost}
	}
	return []netip.Addr{localhost, trusted[0]}
}

// isInternal reports whether an SMTP service gets only mail that has passed postscreen(8) or a content filter.
func isInternal(service *conf.Service) bool {
	if strings.HasSuffix(service.String(), "/pass") {
		return true // postscreen(8) passes its connections to such a service.
	}
	filter, overridesFilter := service.Overrides()["content_filter"]
	disablesFilter := overridesFilter && filter == ""
	skipsRecipientChecks := strings.Contains(service.Value("receive_override_options"), "no_unknown_recipient_checks")
	return (disablesFilter || skipsRecipientChecks) && !service.IsPublic()
}

// isSendmail reports whether a message is submitted on this host.
func (f *forecaster) isSendmail(mail route.Mail) bool {
	pickup := f.setup.Config.Pickup()
	return pickup != nil && mail.Service == pickup.String()
}
