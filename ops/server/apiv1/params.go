package apiv1

import (
	"strconv"

	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/service"
)

// defaultPageSize is the number of entries in a page if the request has no limit.
const defaultPageSize = 100

// pageSize returns the query parameter "limit", reduced to api.MaxPageSize.
func pageSize(r *gate.Request) (int, error) {
	text := r.Query("limit")
	if text == "" {
		return defaultPageSize, nil
	}
	limit, err := strconv.Atoi(text)
	if err != nil || limit < 1 {
		return 0, api.Errorf(api.Usage, "limit: want a number from 1 to %d", api.MaxPageSize)
	}
	return min(limit, api.MaxPageSize), nil
}

// requiredNumber returns a query parameter that must be a non-negative integer.
func requiredNumber(r *gate.Request, name string) (uint64, error) {
	number, err := strconv.ParseUint(r.Query(name), 10, 64)
	if err != nil {
		return 0, api.Errorf(api.Usage, "%s: want a number in the URL, as in ?%s=7", name, name)
	}
	return number, nil
}

// optionalNumber is like requiredNumber, but returns 0 if the parameter is missing or empty.
func optionalNumber(r *gate.Request, name string) (uint64, error) {
	if r.Query(name) == "" {
		return 0, nil
	}
	return requiredNumber(r, name)
}

func writeOptions(r *gate.Request) service.WriteOptions {
	return service.WriteOptions{
		DryRun:         r.Flag("dry_run"),
		OverrideSource: r.Flag("force"),
		AcceptProblems: r.Flag("force"),
	}
}
