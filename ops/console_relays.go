package ops

import (
	"postraft/cluster"
)

func (s *Server) showRelays(c *call) (any, error) {
	members, err := c.node.Members(c.Context())
	status, answering := c.hideDetails(s.Status()), 0
	for _, m := range members {
		if m.Alive == cluster.Alive {
			answering++
		}
	}
	return page{"relays", "Relays", map[string]any{"Status": status, "Members": members, "Answering": answering}}, err
}
