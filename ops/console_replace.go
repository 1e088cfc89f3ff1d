package ops

import (
	"cmp"
	"fmt"
	"net/url"

	"postraft/fsm"
	"postraft/ops/tables"
)

// showReplace takes a person out of all aliases, or puts another one in. GET shows the preview, and POST carries it out.
func (s *Server) showReplace(c *call) (any, error) {
	var shown struct {
		tables.Replaced
		Difference difference
		Emptied    int // aliases that have nobody left
	}
	p := page{"replace", "Take a person out of all aliases", &shown}
	q := tables.Replacement{Old: c.field("old"), New: c.field("new"), Remove: c.field("new") == "", Force: c.field("force") != ""}
	if q.Old == "" {
		return p, nil
	}
	if wrong := checkRecipient(q.New, nil); !q.Remove && wrong != "" {
		return p, formError(fmt.Sprintf("“%.100s” %s", q.New, wrong))
	}
	usage := s.tableUsage(c)
	replace := func(seen string) error {
		q.IfDigest, q.DryRun = seen, seen == ""
		return s.withMajority(c, func() (err error) {
			shown.Replaced, err = s.replaceRecipient(c, q, usage)
			return err
		})
	}
	err := replace(c.PostForm.Get("seen"))
	if err == nil && !q.DryRun {
		return redirect(fmt.Sprintf("/search?q=%s&done=%d", url.QueryEscape(q.Old), shown.Index)), nil
	}
	if hasKind(err, Changed) {
		err = cmp.Or(replace(""), errOldPreview)
	}
	for _, e := range shown.Changes {
		if e.Value == "" {
			shown.Emptied++
			shown.Difference.add(c.node, e.Table, fsm.Change{Key: []byte(e.Key), Old: []byte(e.Old)}, maxShown)
		}
	}
	for _, e := range shown.Changes {
		if e.Value != "" {
			shown.Difference.add(c.node, e.Table, fsm.Change{Key: []byte(e.Key), Old: []byte(e.Old), New: []byte(e.Value)}, maxShown)
		}
	}
	return p, err
}
