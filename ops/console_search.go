package ops

import (
	"strings"

	"postraft/ops/tables"
)

// An entryList is a page of entries.
type entryList struct {
	Entries                     []tables.Hit
	Search                      string
	From, To, Total             int    // positions in the table; 0 in a search
	First, Previous, Next, Last string // links; empty if there is no such page
}

// Address returns the text of the search if it is a whole address.
func (l entryList) Address() string {
	if strings.HasPrefix(l.Search, "@") || checkRecipient(l.Search, nil) != "" {
		return ""
	}
	return l.Search
}

func (s *Server) showSearch(c *call) (any, error) {
	list, err := c.searchPage()
	return page{"search", "Search", list}, err
}

// searchPage returns the entries that have the parameter q, in these tables or in all.
func (c *call) searchPage(names ...string) (list entryList, err error) {
	if list.Search = strings.TrimSpace(c.query("q")); list.Search == "" {
		return list, nil
	}
	found, err := c.findEntries(tables.Search{Scope: tables.Scope{Tables: names}, Text: list.Search, After: c.field("from"),
		Limit: pageSize})
	if list.Entries = found.Entries; found.Next != "" {
		list.Next = c.linkWith("from", found.Next)
	}
	if c.field("from") != "" {
		list.First = c.linkWith("from", "")
	}
	return list, err
}
