package plan

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/catalog"
)

// Each service in master.cf reaches its tables in its own way, and "proxy:" changes that way. This file finds the tables for which the
// change would stop mail. There are two causes:
//
//	smtp inet n - y - - smtpd                                  The daemon is chrooted, but proxymap(8) is not. A server that
//	                                                           has its socket only in the jail is then out of reach.
//	smtp inet n - n - - smtpd -o proxymap_service_name=other   The daemon asks a proxymap service that the migration leaves alone,
//	                                                           and that has neither raft tables nor fallback copies.

// servicesReading returns the services whose daemons get the value of a parameter from the given line of main.cf or master.cf.
func (p *Plan) servicesReading(parameter *observe.Parameter) []observe.Service {
	readers := catalog.Named(parameter.Name).Readers
	if p.isRestrictionList(parameter.Name) {
		readers = []catalog.Reader{{Program: "smtpd"}}
	}

	var services []observe.Service
	for _, service := range p.Baseline.Services {
		runsReader := slices.ContainsFunc(readers, func(reader catalog.Reader) bool { return reader.Program == service.Command() })
		isOverridden := p.Baseline.ByName[service.Name+"/"+parameter.Name] != nil
		isOwnOption := parameter.Service == service.Name
		inheritsFromMainCF := parameter.Service == "" && runsReader && !isOverridden
		if isOwnOption || inheritsFromMainCF {
			services = append(services, service)
		}
	}
	return services
}

// isRestrictionList reports whether a parameter is a restriction list or a restriction class of smtpd(8). The catalog has neither.
func (p *Plan) isRestrictionList(param string) bool {
	return strings.HasSuffix(param, "_restrictions") || slices.Contains(dict.Words(p.Baseline.Value("smtpd_restriction_classes")), param)
}

// proxymapServiceObstacle checks the daemons that open a table for the second cause above. It returns a reason for the operator if one
// has its own proxymap_service_name, and postraft does not serve that name. Otherwise it returns "".
func (p *Plan) proxymapServiceObstacle(u *Use) string {
	for _, service := range u.Services {
		name := p.Baseline.ProxymapServiceOf(service)
		other, _ := p.Baseline.Service(name + "/unix")
		if name != p.Baseline.Value("proxymap_service_name") && !other.IsFrontEnd() {
			return fmt.Sprintf("the service %s has its own proxymap service, %s", service.Name, name)
		}
	}
	return ""
}

// tryServers tests each table that stays on an SQL or LDAP server in the way in which proxymap(8) would reach it. It sets
// Table.ServerAnswers and Table.chrootObstacle. Only root can make the test.
func (p *Plan) tryServers(ctx context.Context) {
	if os.Geteuid() != 0 {
		return
	}
	proxymap, _ := p.Baseline.Service(p.Baseline.Value("proxymap_service_name") + "/unix")
	trials := newServerTrials(p.Baseline)
	for _, t := range p.Tables {
		if t.Fallback == nil {
			continue
		}
		err := trials.try(ctx, proxymap, t)
		t.ServerAnswers = err == nil
		if err != nil {
			t.chrootObstacle = p.findChrootObstacle(ctx, trials, t, err)
		}
	}
}

// findChrootObstacle returns why a table must not get "proxy:" after its test outside the chroot jail has failed, or "" if it may.
func (p *Plan) findChrootObstacle(ctx context.Context, trials *serverTrials, t *Table, outsideErr error) string {
	service, isChrooted := p.chrootedServiceOpening(t)
	switch {
	case !isChrooted:
		return "" // The server is down for Postfix too, so the prefix makes nothing worse.
	case trials.try(ctx, service, t) == nil:
		return fmt.Sprintf("its server answers only in the chroot jail (outside, %v); name an address that proxymap(8) can reach too",
			outsideErr)
	case p.HasRecordedPrefix(t):
		return "" // The server is down, and an outage must not undo an earlier migration.
	default:
		return fmt.Sprintf("it cannot be tested outside the chroot jail (%v); repeat this command when its server answers", outsideErr)
	}
}

// chrootedServiceOpening returns the first chrooted service that opens a table itself, without "proxy:".
func (p *Plan) chrootedServiceOpening(t *Table) (service observe.Service, exists bool) {
	for _, u := range t.Uses {
		if i := slices.IndexFunc(u.Services, p.Baseline.IsChrooted); i >= 0 && !u.Proxied {
			return u.Services[i], true
		}
	}
	return observe.Service{}, false
}
