package apiv1

import (
	"postraft/ops/server/gate"
	"postraft/ops/tables"
)

// findEntries returns one page of the entries whose key or value contains a text.
func findEntries(r *gate.Request) (tables.Found, error) {
	limit, err := pageSize(r)
	if err != nil {
		return tables.Found{}, err
	}
	found, err := r.Session.Find(r.Context(), tables.Search{
		Scope: tables.Scope{Tables: r.URL.Query()["table"]},
		Text:  r.Query("text"),
		After: r.Query("after"),
		Limit: limit,
	})
	if err != nil {
		return tables.Found{}, err
	}
	if found.Next != "" {
		linkToNextPage(r, found.Next)
	}
	return found, nil
}
