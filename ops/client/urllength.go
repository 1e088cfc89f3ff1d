package client

import (
	"postraft/dict"
	"postraft/ops/api"
)

// checkURLLength refuses a request that the agent's HTTP server would reject by itself. Such a reply lacks the headers of the
// API, and may not arrive at all.
func checkURLLength(req request) error {
	length := len(req.path) + len(req.query.Encode())
	if length <= api.MaxHeaderBytes {
		return nil
	}
	return api.Errorf(api.BadData, "the key or search text is too long: the request would take %d bytes, and at most %d are allowed",
		length, api.MaxHeaderBytes).Advise("the key of an entry has at most %d bytes", dict.MaxKeyLen)
}
