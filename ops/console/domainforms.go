package console

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/helpdesk/people"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/syntax"
	"postraft/ops/tables"
)

type newDomainPage struct {
	batchPreview
	domains.Addition
	NextHop string // as it is typed

	Addable          []domainClass
	CanRelay         bool // the class Relay is among Addable
	ChecksRecipients bool // see domains.Site.ChecksRelayRecipients
}

func (*newDomainPage) template() string { return "domain-new" }
func (*newDomainPage) title() string    { return "Add a domain" }

func addDomain(r *request) (response, error) {
	page := &newDomainPage{
		NextHop: r.field("nexthop"),
		Addition: domains.Addition{
			Domain:       r.field("name"),
			Class:        domains.Class(r.field("class")),
			Postmaster:   r.corrected(r.field("postmaster")),
			AnyRecipient: r.checked("any_recipient"),
		},
	}
	err := r.desk().WithDomains(r.Context(), func(site domains.Site) error {
		page.Addable = describeClasses(site.AddableClasses())
		page.CanRelay = slices.Contains(site.AddableClasses(), domains.Relay)
		page.ChecksRecipients = site.ChecksRelayRecipients()
		return nil
	})
	if err != nil {
		return response{}, err
	}
	if !r.isPost() {
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

// Spellings returns the keys under which the domain is added.
func (p *newDomainPage) Spellings() []string {
	return domains.Spellings(p.Domain)
}

// parse validates the form, and completes the Addition.
func (p *newDomainPage) parse(r *request) error {
	name, err := domainField(r, "name")
	if err != nil {
		return err
	}
	p.Domain = name
	if !slices.ContainsFunc(p.Addable, func(offered domainClass) bool { return offered.Class == p.Class }) {
		return wording.FormError("Choose the kind of domain.")
	}
	if p.Class != domains.Relay && (p.NextHop != "" || p.AnyRecipient) {
		return wording.FormError("Only a relay domain has a next hop, or accepts any address. Choose that kind, or clear these fields.")
	}
	if p.NextHop == "" {
		return nil
	}
	p.Transport = relayTransport(p.NextHop)
	if p.Transport == "" {
		return wording.QuotedError(p.NextHop, "is not a valid next hop. Enter it as mail.example.com, or with a port as mail.example.com:25.")
	}
	return nil
}

// relayTransport returns the value for transport(5) that delivers to a host with an optional port. It accepts such a value too, and
// returns "" for any other text.
func relayTransport(nextHop string) string {
	if destination, ok := parseDestination(nextHop); ok {
		return "relay:" + destination
	}
	if transportName.MatchString(nextHop) && (syntax.Validator{}).Faults(catalog.TransportNextHop, nextHop) == nil {
		return nextHop
	}
	return ""
}

// parseDestination returns a host with an optional port in the form [HOST]:PORT. The brackets keep Postfix from looking up MX
// records, which usually point back to the relays.
func parseDestination(text string) (destination string, ok bool) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return bracketHost(strings.Trim(text, "[]"))
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return "", false
	}
	bracketed, ok := bracketHost(host)
	return bracketed + ":" + port, ok
}

// bracketHost returns a host name or an IP address in Postfix's brackets.
func bracketHost(host string) (bracketed string, ok bool) {
	address, err := netip.ParseAddr(host)
	if err == nil && address.Is6() {
		return "[ipv6:" + host + "]", true
	}
	return "[" + host + "]", hostName.MatchString(host)
}

var (
	hostName      = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)
	transportName = regexp.MustCompile(`^[\w-]+:\D`)
)

func (p *newDomainPage) preview(r *request) (*review, error) {
	p.batchPreview = batchPreview{}
	if err := p.parse(r); err != nil {
		return nil, err
	}
	var edits []tables.Edit
	err := r.desk().WithDomains(r.Context(), func(site domains.Site) error {
		var err error
		edits, err = site.Add(p.Addition)
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(edits) == 0 {
		return nil, api.Errorf(api.Exists, "the domain %s already has these entries", p.Domain)
	}
	return p.previewPlan(r, people.Plan{Edits: edits}, fmt.Sprint(p.Addition))
}

func (p *newDomainPage) commit(r *request) (response, error) {
	return p.commitEdits(r, "/domain", url.Values{"name": {p.Domain}})
}
