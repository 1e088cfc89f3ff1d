package ops

import (
	"cmp"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

func (s *Server) showTables(c *call) (any, error) {
	all, err := c.node.Tables(c.Context())
	if err != nil {
		return nil, err
	}
	list, usage, purposes := []fsm.TableInfo{}, s.tableUsage(c), map[string]string{}
	for _, t := range all {
		if !c.token.sees(t.Name) {
			continue
		}
		own, err := c.numberedPage(t.Name) // counts the entries of a domain faster than call.visible
		if err != nil {
			return nil, err
		}
		list, purposes[t.Name] = append(list, fsm.TableInfo{Name: t.Name, Entries: own.Total}), usage.purposeOf(t.Name).Name
	}
	return page{"tables", "Tables", map[string]any{"Tables": list, "Purposes": purposes}}, nil
}

// A tableFacts is what all pages of a table need.
type tableFacts struct {
	Purpose  *purpose
	Rules    bool
	CanWrite bool
	Notes    []string // what would undo a change
	usage    tableUsage
}

func (s *Server) tableFacts(c *call) tableFacts {
	f := tableFacts{usage: s.tableUsage(c), CanWrite: s.checkEditable(c, c.table) == nil}
	f.Purpose = f.usage.purposeOf(c.table)
	f.Rules = f.Purpose == forRules
	if c.token.Write {
		f.Notes = s.watchedWarnings(c.table)
		if err := s.Sources.CheckWrite(c.table, false); err != nil {
			f.Notes = append(f.Notes, err.Error())
		}
	}
	return f
}

func (s *Server) showTable(c *call) (any, error) {
	list, err := c.searchPage(c.table)
	if list.Search == "" {
		list, err = c.numberedPage(c.table)
	}
	if err != nil {
		return nil, err
	}
	return page{"table", c.table, struct {
		tableFacts
		entryList
	}{s.tableFacts(c), list}}, nil
}

// numberedPage returns the caller's entries on the page with the number page, or else those behind the key after.
func (c *call) numberedPage(table string) (list entryList, err error) {
	state, err := c.node.State()
	if err != nil {
		return list, err
	}
	t, ok := state.Table(table)
	if !ok {
		return list, Errorf(NotFound, "there is no table %s", table)
	}
	skip, after, limited := 0, c.query("after"), c.token.hasDomains()
	if number := c.number("page"); number > 0 {
		skip, after = int(min(number-1, uint64(max(0, t.Len()-1)/pageSize)))*pageSize, ""
	}
	owns := c.node.Owner(table)
	for key, value := range t.After(nil) {
		if !owns(key) {
			continue
		}
		if list.Total++; list.Total <= skip || after != "" && string(key) <= after {
			continue
		}
		if len(list.Entries) < pageSize {
			list.Entries = append(list.Entries, tables.Hit{Table: table, Entry: fsm.NewEntry(key, value), Rule: dict.IsPattern(t.Type)})
			list.From, list.To = cmp.Or(list.From, list.Total), list.Total
		} else if !limited {
			list.Total = t.Len()
			break
		}
	}
	pageOf := func(position int) string { return c.linkWith("page", (position-1)/pageSize+1) }
	if list.From > 1 {
		list.First, list.Previous = pageOf(1), pageOf(list.From-1)
	}
	if list.To < list.Total {
		list.Next, list.Last = pageOf(list.To+1), pageOf(list.Total)
	}
	return list, nil
}

func (s *Server) downloadTable(c *call) (any, error) {
	c.Header.Set("Accept", "text/plain")
	c.w.Header().Set("Content-Disposition", `attachment; filename="`+c.table+`.txt"`)
	defer c.w.Header().Del("Content-Disposition") // an error is a page
	return s.getTable(c)
}
