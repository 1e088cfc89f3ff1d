package plan

import (
	"context"
	"fmt"
	"os"
	"slices"

	"postraft/ops/adopt/internal/observe"
)

// A daemon can be chrooted while proxymap(8) is not:
//
//	smtp inet n - y - - smtpd
//
// If an SQL or LDAP server has its socket only in the jail, then "proxy:" before its table puts that server out of reach, and stops mail.
// This file finds those tables.

// tryServers tests each table that stays on an SQL or LDAP server in the way in which proxymap(8) would reach it. It sets
// Table.ServerAnswers and Table.chrootObstacle. Only root can make the test.
func (p *Plan) tryServers(ctx context.Context) {
	if os.Geteuid() != 0 {
		return
	}
	trials := newServerTrials(p.Settings)
	for _, t := range p.Tables {
		if t.Fallback == nil {
			continue
		}
		err := trials.try(ctx, p.Settings.Proxymap(), t)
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
		if i := slices.IndexFunc(u.Services, p.Settings.IsChrooted); i >= 0 && !u.Proxied {
			return u.Services[i], true
		}
	}
	return observe.Service{}, false
}
