// Package forecast finds out what becomes of mail for a new recipient while a table is stale, so that the operator is told only what the
// tracer confirms.
//
// For each address class and each service that receives mail, it invents an address and takes three steps:
//
//  1. It traces the address with current tables. If the message is not lost, staleness does no harm.
//  2. It finds the raft tables in which an entry for the address would save the message.
//  3. For each of those, it traces the address again, under the rule, and with only that table stale.
//
// The outcome of a trace is the message's fate. A message is lost if it is rejected or may bounce. If it is still lost in step 3, that is
// a gap in the protection. The forecast also includes the gaps that package stalerule knows from the configuration alone,
// and those for a new domain (domains.go).
//
// A forecast reads no file and asks no server (probe.go). Tables that behave alike share their traces (runs.go, sharedtraces.go), so the
// time grows linearly with the number of tables.
package forecast

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict/stale"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

// Tables reads the raft tables. *fsm.State implements it.
type Tables interface {
	stale.Tables
	stale.Lister
}

// A Forecast is what staleness does to the new recipients of one Postfix instance.
type Forecast struct {
	Deferring []string // the raft tables whose staleness was seen to defer an unknown recipient
	Gaps      []Gap
}

// A Gap is a case in which a stale table can still lose the mail for a new recipient.
type Gap struct {
	DependsOn []string // the raft tables
	Text      string   // one sentence, with the remedy if there is one

	// IsMinor says that the gap concerns only mail from sendmail(1), or mail that the next server decides about. Most sites have one.
	IsMinor bool

	NeedsDeferLookup bool // the remedy is to add the defer lookup to some restrictions
}

// A loss is a Gap whose text is not yet assembled.
type loss struct {
	domainsParameter string // names the address class, such as relay_domains
	fate             fate
	remedy           string

	services  nameSet
	dependsOn nameSet
}

type forecaster struct {
	setup  mta.Setup
	plan   *stalerule.Plan
	tables Tables
	tracer route.Tracer // without its Lookup and ReadFile

	uses      map[string][]catalog.Use // by raft table
	runs      []run                    // of the tables in Plan.RecipientTables
	lagTables map[string]bool          // see findLagTables
	domainsIn map[string][]string      // the sorted domains that the plan has read from each table outside postraft

	deferring nameSet
	losses    []loss
}

// Make returns the forecast for an instance and its plan.
func Make(setup mta.Setup, plan *stalerule.Plan, tables Tables) Forecast {
	f := newForecaster(setup, plan, tables)
	for _, class := range plan.Classes {
		domains := oneInventedDomainPerRun(sampleDomains(class, tables), f.runs)
		for _, p := range f.probes(domains) {
			f.examine(class, p)
		}
	}
	return f.forecast()
}

func newForecaster(setup mta.Setup, plan *stalerule.Plan, tables Tables) *forecaster {
	uses := setup.RaftTableUses()
	return &forecaster{
		setup:     setup,
		plan:      plan,
		tables:    tables,
		tracer:    route.Tracer{Config: setup.Config}.WithListCache(),
		uses:      uses,
		runs:      findRuns(setup, plan.RecipientTables, uses),
		lagTables: findLagTables(setup.Config, plan.RecipientTables),
		domainsIn: domainsByTable(plan.Classes),
	}
}

// probes returns a message for each domain and each entrance of Postfix.
func (f *forecaster) probes(domains []domain) []probe {
	entrances := Entrances(f.setup.Config)
	var probes []probe
	for _, domain := range domains {
		for _, mail := range entrances {
			mail.To = inventedUser + "@" + domain.name
			probes = append(probes, probe{forecaster: f, mail: mail, domain: domain})
		}
	}
	return probes
}

// forecast returns what the examined messages have shown, and the gaps that follow from the configuration alone.
func (f *forecaster) forecast() Forecast {
	forecast := Forecast{Deferring: f.deferring.names}
	dir := f.setup.Config.Dir()
	for _, gap := range f.plan.Gaps {
		text := fmt.Sprintf("while a table is stale, %s of %s still rejects unknown recipients: %s", gap.Parameter, dir, gap.Reason)
		forecast.Gaps = append(forecast.Gaps, Gap{DependsOn: gap.DependsOn, Text: text})
	}
	for _, lost := range f.losses {
		forecast.Gaps = append(forecast.Gaps, lost.gap(dir))
	}
	forecast.Gaps = append(forecast.Gaps, domainGaps(f.setup, f.plan)...)
	return forecast
}

// examine takes the three steps for one message.
func (f *forecaster) examine(class stalerule.Class, p probe) {
	current := p.trace(scenario{}).fate
	if !current.isLost() {
		return
	}

	fatesWithEntry := p.fatesWithEntry(current)
	staleTraces := sharedStaleTraces{probe: p}
	var insufficient []string // the tables that do not save the message alone
	for _, table := range f.plan.RecipientTables {
		withEntry, canAdd := fatesWithEntry[table]
		switch {
		case !canAdd:
		case averts(withEntry, current):
			f.compare(class, p.mail, table, fates{current: current, withEntries: withEntry, whileStale: staleTraces.fateWhileStale(table)})
		default:
			insufficient = append(insufficient, table)
		}
	}
	f.examineGroup(class, p, p.savingGroup(insufficient, current), current)
}

// examineGroup takes step 3 for tables that save a message together. Each in turn is stale, while the others have their entries.
func (f *forecaster) examineGroup(class stalerule.Class, p probe, group []string, current fate) {
	if len(group) == 0 {
		return
	}
	withEntries := p.trace(scenario{knownIn: setOf(group)}).fate
	for _, table := range group {
		others := setOf(group)
		delete(others, table)
		whileStale := p.trace(scenario{stale: table, knownIn: others}).fate
		f.compare(class, p.mail, table, fates{current: current, withEntries: withEntries, whileStale: whileStale})
	}
}

// fates has the results of the three steps for one message and one table.
type fates struct {
	current     fate
	withEntries fate
	whileStale  fate
}

// compare records the fate of a message while a table is stale, if the missing entry makes a difference.
func (f *forecaster) compare(class stalerule.Class, mail route.Mail, table string, traced fates) {
	switch {
	case traced.whileStale == traced.withEntries:
	case traced.whileStale == handedOver && traced.current == probablyBounces:
		// The tracer predicts a refusal by the next server from a miss in the recipient tables. The rule turns that miss into a
		// failure, which removes the prediction, although the next server behaves as before.
		f.record(class, mail, table, probablyBounces)
	default:
		f.record(class, mail, table, traced.whileStale)
	}
}

// record takes the fate of a message while a table is stale.
func (f *forecaster) record(class stalerule.Class, mail route.Mail, table string, whileStale fate) {
	switch {
	case whileStale == deferred:
		f.deferring.add(table)
	case whileStale == rejected && f.hasGap(class, table):
		// Make reports the gap, so this loss would be a duplicate.
	case whileStale.isLost():
		f.addLoss(loss{domainsParameter: class.Domains, fate: whileStale, remedy: f.remedy(class, mail, whileStale, table)}, mail, table)
	}
}

// hasGap reports whether the plan already explains why a stale table lets a class reject recipients.
func (f *forecaster) hasGap(class stalerule.Class, table string) bool {
	return slices.ContainsFunc(f.plan.Gaps, func(gap stalerule.Gap) bool {
		return gap.Parameter == class.Recipients && slices.Contains(gap.DependsOn, table)
	})
}

// remedy returns what would defer a message that a stale table loses, or "" if nothing would.
func (f *forecaster) remedy(class stalerule.Class, mail route.Mail, lost fate, table string) string {
	isAccess := func(use catalog.Use) bool { return use.Restriction == recipientAccess }
	hasRecipientTables := f.setup.Config.Value(class.Recipients) != ""
	switch {
	case lost == failsVerification:
		return "set unverified_recipient_reject_code = 450"
	case lost == rejected && slices.ContainsFunc(f.uses[table], isAccess): // An access table lists the valid recipients.
		return fmt.Sprintf(`list the valid recipients in %s instead, or use table %s only in "%s TABLE, reject"`,
			class.Recipients, table, recipientAccess)
	case lost != rejected && hasRecipientTables && !f.isSendmail(mail) && !f.rejectsUnlisted(mail):
		return "set smtpd_reject_unlisted_recipient = yes for that service"
	case lost == rejected && class.Remedy == "": // The class is protected, so a transport has rejected it.
		return "remove the error transport for that domain, and let " + class.Recipients + " decide which recipients are valid"
	default:
		return class.Remedy
	}
}

// rejectsUnlisted reports whether the smtpd(8) service that receives a message already checks the recipient tables.
func (f *forecaster) rejectsUnlisted(mail route.Mail) bool {
	server := f.setup.Config.Listener(conf.Client{Service: mail.Service}).Service.Server()
	return strings.EqualFold(server.Value("smtpd_reject_unlisted_recipient"), "yes")
}

// addLoss records that a table loses the mail from a service. It merges losses that differ in nothing else.
func (f *forecaster) addLoss(lost loss, mail route.Mail, table string) {
	i := slices.IndexFunc(f.losses, func(other loss) bool {
		return other.domainsParameter == lost.domainsParameter && other.fate == lost.fate && other.remedy == lost.remedy
	})
	if i < 0 {
		i = len(f.losses)
		f.losses = append(f.losses, lost)
	}
	service := mail.Service
	if f.isSendmail(mail) {
		service = sendmail
	}
	f.losses[i].services.add(service)
	f.losses[i].dependsOn.add(table)
}

func (l loss) gap(dir string) Gap {
	text := fmt.Sprintf("while table %s is stale, mail from %s for a new recipient in %s of %s %s",
		strings.Join(l.dependsOn.names, " or "), strings.Join(l.services.names, " or "), l.domainsParameter, dir, l.fate)
	if l.remedy != "" {
		text += "; to defer it, " + l.remedy
	}
	isOnlyLocalMail := slices.Equal(l.services.names, []string{sendmail})
	return Gap{DependsOn: l.dependsOn.names, Text: text, IsMinor: l.fate == handedOver || isOnlyLocalMail}
}
