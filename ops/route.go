package ops

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/route"
)

// Route returns what the Postfix of the agent would do with a mail.
func (c *Client) Route(ctx context.Context, m route.Mail) (r route.Result, err error) {
	return r, c.do(ctx, request{path: apiPath("route"), into: &r,
		query: url.Values{"address": {m.To}, "from": {m.From}, "client": {m.Client}}})
}

// route answers with the route.Result for the mail in the query.
func (s *Server) route(c *call) (any, error) {
	return s.traceMail(c, route.Mail{To: c.query("address"), From: c.query("from"), Client: c.query("client")})
}

// traceMail follows a mail as far as the token of the call may see.
func (s *Server) traceMail(c *call, m route.Mail) (r route.Result, err error) {
	ctx, token := c.Context(), c.token
	limited := token != nil && len(token.Tables)+len(token.Domains) > 0
	switch {
	case m.To == "":
		return r, Errorf(Usage, "the address is missing")
	case limited && m.From+m.Client != "": // the outcome would tell which senders and clients other tables list
		return r, Errorf(Denied, "the token %s is limited to tables or domains", token.Name).Advise("ask without sender and client")
	case limited && token.isForeign(route.Bare(m.To)):
		return r, Errorf(Denied, "the token %s is only for addresses of %s", token.Name, strings.Join(token.Domains, ", "))
	}
	i, err := cmp.Or(s.Postfix, &Postfix{}).open(ctx)
	if err != nil {
		return r, err
	}
	defer i.stock.Close()
	i.ReadFile = os.ReadFile
	i.Lookup = func(q route.Query) (route.Answer, error) {
		a, err := i.lookup(ctx, c.node, q)
		if ctx.Err() != nil { // the steps so far tell more than an error would
			return route.Answer{}, errors.New("the time ran out before the table answered")
		}
		return a, err
	}
	if limited {
		i.Foreign = token.isForeign
		i.Hidden = func(table, key string) bool {
			name := i.raftName(table)
			return name == "" || !token.seesKey(name, []byte(key))
		}
	}
	return route.Trace(i.Postfix, m)
}

// isForeign reports whether t is for domains, and the address is of none of them.
func (t *Token) isForeign(address string) bool {
	_, domain, _ := strings.Cut(string(dict.Fold([]byte(address))), "@")
	same := func(d string) bool { return string(dict.Fold([]byte(d))) == domain }
	return len(t.Domains) > 0 && !slices.ContainsFunc(t.Domains, same)
}
