package console

import (
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/csvtable"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/listing"
	"postraft/ops/helpdesk/people"
	"postraft/ops/server/gate"
	"postraft/ops/tables"
)

type tablesPage struct {
	Tables []tableSummary
}

// A tableSummary is one row of the tablesPage. It counts the entries that the caller may read.
type tableSummary struct {
	Name      string
	Purpose   string
	Entries   int
	Temporary int

	IsDeployed bool // from git
}

func (tablesPage) template() string { return "tables" }
func (tablesPage) title() string    { return "Tables" }

func showTables(r *request) (response, error) {
	summaries, err := summarizeTables(r)
	if err != nil {
		return response{}, err
	}
	return show(tablesPage{Tables: summaries}), nil
}

// summarizeTables counts the entries of each table. For a token with domains, that is much faster than Session.Tables, which also
// computes digests.
func summarizeTables(r *request) ([]tableSummary, error) {
	roles := r.desk().Roles(r.Context())
	var summaries []tableSummary
	for _, name := range r.Session.TableNames() {
		all, err := r.desk().Select(name, listing.Filter{})
		if err != nil {
			return nil, err
		}
		summaries = append(summaries, tableSummary{
			Name:      name,
			Purpose:   describeTable(r, name, purposeOf(r, roles, name)),
			Entries:   all.Len(),
			Temporary: all.Narrowed(listing.Temporary).Len(),

			IsDeployed: r.desk().IsDeployed(name),
		})
	}
	return summaries, nil
}

// A pager has the position of a page in a list, and the links to other pages. A link is empty if there is no such page.
type pager struct {
	From  int // counted from 1; 0 if the position is unknown
	To    int
	Total int

	First    string
	Previous string
	Next     string
	Last     string
}

// newPager returns the pager for the entries from one position to another, whose links set the parameter "page".
func newPager(r *request, from, to, total int) pager {
	p := pager{From: from, To: to, Total: total}
	linkToPosition := func(position int) string {
		return r.linkWith("page", strconv.Itoa((position-1)/pageSize+1))
	}
	if from > 1 {
		p.First = linkToPosition(1)
		p.Previous = linkToPosition(from - 1)
	}
	if to < total {
		p.Next = linkToPosition(to + 1)
		p.Last = linkToPosition(total)
	}
	return p
}

// An entryList is one page of the entries of a table, or of the results of a search.
type entryList struct {
	pager
	Rows   []entryRow
	Search string // the search text; may be empty
}

type entryRow struct {
	tables.Hit
	Excerpt  *excerpt
	Selector string // see selectionValue
	Network  string // of a rule in a cidr table that has a page of its own; otherwise empty
}

func (l *entryList) add(r *request, hit tables.Hit) {
	row := entryRow{
		Hit:      hit,
		Excerpt:  searchExcerpt(hit.Value, l.Search),
		Selector: selectionValue(fsm.ToBytes(hit.Key, hit.KeyBase64)),
	}
	if words := strings.Fields(hit.Value); len(words) > 1 && r.Session.TypeOf(hit.Table) == dict.TypeCIDR && isNetwork(words[0]) {
		row.Network = words[0]
	}
	l.Rows = append(l.Rows, row)
}

// Address returns the search text if it is a complete mail address, and "" otherwise.
func (l entryList) Address() string {
	if _, err := people.ParseAddress(l.Search); err != nil {
		return ""
	}
	return l.Search
}

type tablePage struct {
	tableContext
	entryList

	Filter   listing.Filter
	Headings map[string]heading // by the value of the parameter "sort"
	CSVLink  string

	name string
}

// A heading is the head of a column by which the list can be sorted.
type heading struct {
	Link string
	Sort string // the value of aria-sort; empty unless the list is sorted by this column
}

func (tablePage) template() string { return "table" }
func (p tablePage) title() string  { return p.name }

// IsFiltered reports whether the page shows only some of the entries.
func (p tablePage) IsFiltered() bool {
	return p.Filter != listing.Filter{}
}

func filterOf(r *request) listing.Filter {
	return listing.Filter{Text: r.field("q"), Only: listing.Subset(r.field("show")), Domain: strings.ToLower(r.field("domain"))}
}

// showTable shows a page of a table, with the filter and the order in the query.
func showTable(r *request) (response, error) {
	page := tablePage{tableContext: newTableContext(r), Filter: filterOf(r), name: r.Table}
	selection, err := r.desk().Select(r.Table, page.Filter)
	if err != nil {
		return response{}, err
	}
	order := listing.Order{Column: listing.Column(r.field("sort")), Descending: r.checked("desc")}
	found, err := selection.Page(listing.PageRequest{Order: order, Size: pageSize, Number: r.number("page"), After: r.Query("after")})
	if err != nil {
		return response{}, err
	}

	page.Search = page.Filter.Text
	page.pager = newPager(r, found.First, found.Last, found.Total)
	for _, entry := range found.Entries {
		page.add(r, tables.Hit{Table: r.Table, Entry: entry, Rule: page.Rules})
	}
	filter := url.Values{"q": {page.Filter.Text}, "show": {string(page.Filter.Only)}, "domain": {page.Filter.Domain}}.Encode()
	page.Headings = sortHeadings(filter, order)
	page.CSVLink = "/tables/" + r.Table + "/download?format=csv&" + filter
	return show(page), nil
}

// sortHeadings returns the headings of a list. That of the current order reverses it. filter is an encoded query.
func sortHeadings(filter string, order listing.Order) map[string]heading {
	headings := map[string]heading{}
	for _, column := range []listing.Column{"", listing.ByValue, listing.ByLength, listing.ByExpiry} {
		h := heading{Link: "?" + filter + "&sort=" + string(column)}
		switch {
		case column == order.Column && order.Descending:
			h.Sort = "descending"
		case column == order.Column:
			h.Sort = "ascending"
			h.Link += "&desc=1"
		case column == listing.ByLength:
			h.Link += "&desc=1" // The longest lists are the interesting ones.
		}
		headings[string(column)] = h
	}
	return headings
}

type searchPage struct {
	entryList
	People        []searchMatch // the addresses that match the text as a name; only on the first page
	HasMorePeople bool

	// UnknownAddress is the text if that is an address, but not one of a person or a list.
	UnknownAddress string
}

// A searchMatch is a person or a list that a search has found.
type searchMatch struct {
	Address string
	IsList  bool
}

// maxPeople is the number of people that a search lists.
const maxPeople = 12

func (searchPage) template() string { return "search" }
func (searchPage) title() string    { return "Search" }

// showSearch shows the search form and, once a text is entered, a page of the entries that contain it.
func showSearch(r *request) (response, error) {
	var page searchPage
	page.Search = r.field("q")
	if page.Search == "" {
		return show(page), nil
	}
	found, err := r.Session.Find(r.Context(), tables.Search{Text: page.Search, After: r.field("from"), Limit: pageSize})
	if err != nil {
		return show(page), err
	}

	for _, hit := range found.Entries {
		page.add(r, hit)
	}
	if found.Next != "" {
		page.Next = r.linkWith("from", found.Next)
	}
	if r.field("from") != "" {
		page.First = r.linkWith("from", "")
		return show(page), nil
	}
	if len(found.Entries) > 0 && isDomainOf(page.Search, found.Entries[0].Key) {
		return show(page), nil
	}
	err = r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		page.addPeople(directory)
		return nil
	})
	return show(page), err
}

// addPeople fills in the people and lists that match the search text.
func (p *searchPage) addPeople(directory *people.Directory) {
	addresses := directory.Search(p.Search, maxPeople+1)
	// An address can exist without an entry of its own, for example through an alias domain.
	if typed, err := people.ParseAddress(p.Search); err == nil && !slices.Contains(addresses, typed) {
		if directory.IsInUse(typed) {
			addresses = slices.Insert(addresses, 0, typed)
		} else {
			p.UnknownAddress = typed
		}
	}
	p.HasMorePeople = len(addresses) > maxPeople

	// Batch repeats the function until the relay has answered all lookups, so each call starts afresh.
	directory.Batch(func() {
		p.People = nil
		for _, address := range addresses[:min(len(addresses), maxPeople)] {
			p.People = append(p.People, searchMatch{Address: address, IsList: len(directory.Members(address)) > 0})
		}
	})
}

// isDomainOf reports whether a search text with a dot is part of the domain of a key. Such a text is no name, and looking for people
// would examine every address of that domain.
func isDomainOf(text, key string) bool {
	domain := mailaddr.Domain(key)
	return strings.Contains(text, ".") && strings.Contains(domain, strings.ToLower(text))
}

// downloadTable sends a table as a text file, or the entries that match the filter as CSV.
func downloadTable(r *request) (response, error) {
	// The index is read first, so that no later change can be mistaken for a part of the download.
	index := r.Session.AppliedIndex()
	if r.field("format") == "csv" {
		return response{}, downloadCSV(r, index)
	}
	table, err := r.Session.Table(r.Table)
	if err != nil {
		return response{}, err
	}
	rememberDownload(r, index)
	r.sendFile(r.Table+".txt", gate.TextMediaType(table.Info), table.Text().Write)
	return response{}, nil
}

func downloadCSV(r *request, index uint64) error {
	if dict.IsPattern(r.Session.TypeOf(r.Table)) {
		return api.Errorf(api.Usage, "table %s has rules, which can only be downloaded as text", r.Table)
	}
	selection, err := r.desk().Select(r.Table, filterOf(r))
	if err != nil {
		return err
	}
	rememberDownload(r, index)
	r.sendFile(r.Table+".csv", csvMediaType, func(w io.Writer) error {
		return csvtable.Write(w, csvtable.ItemRows(selection.Items()), 0)
	})
	return nil
}
