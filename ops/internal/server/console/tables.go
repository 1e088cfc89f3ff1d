package console

import (
	"strconv"
	"strings"

	"postraft/ops/internal/role"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// tablesPage lists the tables that the caller may read.
type tablesPage struct {
	Tables []tableSummary
}

// A tableSummary is one row of the tablesPage.
type tableSummary struct {
	Name    string
	Purpose string
	Entries int // that the caller may read
}

func (tablesPage) template() string { return "tables" }
func (tablesPage) title() string    { return "Tables" }

// showTables lists the tables.
func showTables(r *request) (response, error) {
	roles := r.Session.Roles(r.Context())
	var page tablesPage
	for _, name := range r.Session.TableNames() {
		// For a token with domains, Browse counts much faster than Tables, which also computes digests.
		firstPage, err := r.Session.Browse(service.BrowseRequest{Table: name, PageSize: 1})
		if err != nil {
			return response{}, err
		}
		page.Tables = append(page.Tables, tableSummary{
			Name:    name,
			Purpose: purposes[roles.Of(name)].Name,
			Entries: firstPage.Total,
		})
	}
	return show(page), nil
}

// An entryList is one page of the entries of a table, or of the results of a search.
type entryList struct {
	Entries []tables.Hit
	Search  string // the search text; empty if the table is being browsed

	// From and To are the positions of the first and last entry among all Total. They are 0 in a search.
	From  int
	To    int
	Total int

	// These are the links to other pages. A link is empty if there is no such page.
	First    string
	Previous string
	Next     string
	Last     string
}

// Address returns the search text if it is a complete mail address, and "" otherwise.
func (l entryList) Address() string {
	if strings.HasPrefix(l.Search, "@") || !role.IsAddress(l.Search) {
		return ""
	}
	return l.Search
}

// tablePage shows the entries of one table.
type tablePage struct {
	tableContext
	entryList
	name string
}

func (tablePage) template() string { return "table" }
func (p tablePage) title() string  { return p.name }

// showTable shows a page of a table, or of a search in it.
func showTable(r *request) (response, error) {
	var list entryList
	var err error
	if r.field("q") != "" {
		list, err = searchEntries(r, r.Table)
	} else {
		list, err = browseEntries(r)
	}
	if err != nil {
		return response{}, err
	}
	return show(tablePage{tableContext: newTableContext(r), entryList: list, name: r.Table}), nil
}

// browseEntries returns the page of the table that the parameter "page" or "after" selects.
func browseEntries(r *request) (entryList, error) {
	result, err := r.Session.Browse(service.BrowseRequest{
		Table:    r.Table,
		PageSize: pageSize,
		Page:     r.number("page"),
		After:    r.Query("after"),
	})
	if err != nil {
		return entryList{}, err
	}

	list := entryList{
		Entries: result.Entries,
		From:    result.First,
		To:      result.Last,
		Total:   result.Total,
	}
	linkToPosition := func(position int) string {
		return r.linkWith("page", strconv.Itoa((position-1)/pageSize+1))
	}
	if list.From > 1 {
		list.First = linkToPosition(1)
		list.Previous = linkToPosition(list.From - 1)
	}
	if list.To < list.Total {
		list.Next = linkToPosition(list.To + 1)
		list.Last = linkToPosition(list.Total)
	}
	return list, nil
}

// searchPage shows the results of a search in all tables.
type searchPage struct {
	entryList
}

func (searchPage) template() string { return "search" }
func (searchPage) title() string    { return "Search" }

// showSearch shows the search form and, once a text is entered, its results.
func showSearch(r *request) (response, error) {
	if r.field("q") == "" {
		return show(searchPage{}), nil
	}
	list, err := searchEntries(r)
	return show(searchPage{entryList: list}), err
}

// searchEntries returns a page of the entries that contain the parameter "q". It searches the named tables, or all.
// The search text is in the result even after an error.
func searchEntries(r *request, names ...string) (entryList, error) {
	list := entryList{Search: r.field("q")}
	found, err := r.Session.Find(r.Context(), tables.Search{
		Scope: tables.Scope{Tables: names},
		Text:  list.Search,
		After: r.field("from"),
		Limit: pageSize,
	})
	if err != nil {
		return list, err
	}

	list.Entries = found.Entries
	if found.Next != "" {
		list.Next = r.linkWith("from", found.Next)
	}
	if r.field("from") != "" {
		list.First = r.linkWith("from", "")
	}
	return list, nil
}

// downloadTable sends a table as a text file.
func downloadTable(r *request) (response, error) {
	table, err := r.Session.Table(r.Table)
	if err != nil {
		return response{}, err
	}
	header := r.Writer.Header()
	header.Set("Content-Type", gate.TextMediaType(table.Info))
	header.Set("Content-Disposition", `attachment; filename="`+r.Table+`.txt"`)
	r.SendDownload(table.WriteText)
	return response{}, nil
}
