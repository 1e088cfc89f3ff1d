package console

import (
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/domains"
)

// A domainClass has the words with which pages describe an address class.
type domainClass struct {
	Class       domains.Class
	Name        string
	Description string
}

func describeClass(class domains.Class) domainClass {
	words := map[domains.Class][2]string{
		domains.Local:   {"Local domain", "Its addresses are the accounts and local aliases of the relay."},
		domains.Alias:   {"Alias domain", "Each address is forwarded to an address in another domain."},
		domains.Mailbox: {"Mailbox domain", "Its addresses have mailboxes that the relays deliver to."},
		domains.Relay:   {"Relay domain", "Its mail is relayed to another server."},
		domains.Foreign: {"Not hosted here", "The relays do not accept its mail from outside. Its entries apply to outgoing mail."},
		domains.Unknown: {"Class unknown", "This relay cannot tell how Postfix treats the domain."},
	}[class]
	return domainClass{Class: class, Name: words[0], Description: words[1]}
}

type domainsPage struct {
	pager
	Rows   []domainRow
	Search string
	CanAdd bool
}

type domainRow struct {
	domains.Domain
	Class domainClass
}

func (*domainsPage) template() string { return "domains" }
func (*domainsPage) title() string    { return "Domains" }

// showDomains shows a page of the domains that contain the parameter "q".
func showDomains(r *request) (response, error) {
	page := &domainsPage{Search: strings.ToLower(r.field("q"))}
	err := r.desk().WithDomains(r.Context(), func(site domains.Site) error {
		all := slices.DeleteFunc(site.List(), func(domain domains.Domain) bool { return !strings.Contains(domain.Name, page.Search) })
		lastPage := max(len(all)-1, 0) / pageSize
		start := int(min(max(r.number("page"), 1)-1, uint64(lastPage))) * pageSize
		end := min(start+pageSize, len(all))
		page.pager = newPager(r, min(start+1, end), end, len(all))
		for _, domain := range all[start:end] {
			page.Rows = append(page.Rows, domainRow{Domain: domain, Class: describeClass(site.Classify(domain.Name))})
		}
		page.CanAdd = len(site.AddableClasses()) > 0
		return nil
	})
	if err != nil {
		return response{}, err
	}
	return show(page), nil
}

func describeClasses(classes []domains.Class) []domainClass {
	var described []domainClass
	for _, class := range classes {
		described = append(described, describeClass(class))
	}
	return described
}

// domainPage shows where one domain has entries, and who looks after it.
type domainPage struct {
	Name       string
	Class      domainClass
	Shares     []domains.Share
	Configured bool // main.cf names the domain itself
	CanRemove  bool
	NextHop    string   // in the form transport:nexthop; may be empty
	Aliases    string   // the table for new aliases; may be empty
	AliasOf    string   // the domain to which this one is mapped as a whole; may be empty
	Spellings  []string // starting with Name

	// These are only set for a caller who may manage tokens.
	Delegates []api.Token // the tokens that are limited to domains, including this one
	Tables    []string    // that a new delegate gets access to
}

func (*domainPage) template() string { return "domain" }
func (p *domainPage) title() string  { return p.Name }

// domainField returns the domain in a field, in lower case.
func domainField(r *request, name string) (string, error) {
	typed := strings.TrimSuffix(strings.TrimPrefix(r.field(name), "@"), ".")
	if !mailaddr.IsDomain(typed) {
		return "", wording.QuotedError(typed, "is not a domain. Enter it as example.com.")
	}
	return strings.ToLower(typed), nil
}

func showDomain(r *request) (response, error) {
	name, err := domainField(r, "name")
	if err != nil {
		return response{}, err
	}
	spellings := domains.Spellings(name)
	name = spellings[0]
	page := &domainPage{Name: name, Spellings: spellings}
	err = r.desk().WithDomains(r.Context(), func(site domains.Site) error {
		page.Shares = site.Shares(name)
		page.Configured = slices.Contains(site.Configured, name)
		if len(page.Shares) == 0 && !page.Configured && !slices.Contains(site.Granted, name) {
			return api.Errorf(api.NotFound, "no table that you may read has entries for %s", name)
		}
		page.Class = describeClass(site.Classify(name))
		page.Aliases = site.FirstWritable(domains.AliasMaps)
		page.AliasOf = site.AliasOf(name)
		if page.Class.Class != domains.Alias && page.AliasOf == "" {
			page.NextHop = site.NextHop(name)
		}
		page.CanRemove = slices.ContainsFunc(page.Shares, func(share domains.Share) bool { return share.Writable })
		page.Tables = site.AddressTables()
		return nil
	})
	if err != nil {
		return response{}, err
	}
	if !r.token().Admin {
		return show(page), nil
	}

	tokens, err := r.Session.Tokens()
	page.Delegates = slices.DeleteFunc(tokens, func(token api.Token) bool { return !slices.Contains(token.Domains, name) })
	return show(page), err
}

// listsDomains reports whether a table gives domains their class.
func (r *request) listsDomains(table string) bool {
	if r.domainTables == nil {
		r.domainTables = []string{}
		// After an error, no table is known to.
		r.desk().WithDomains(r.Context(), func(site domains.Site) error {
			r.domainTables = append(r.domainTables, site.DomainTables()...)
			return nil
		})
	}
	return slices.Contains(r.domainTables, table)
}
