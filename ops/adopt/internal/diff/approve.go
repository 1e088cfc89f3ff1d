package diff

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/catalog"
)

// This file edits proxy_read_maps and proxy_write_maps. proxymap(8) opens only the tables that those lists name, which Postfix calls
// approved. The defaults refer to most parameters that name tables, so a new raft table usually needs no edit. There are two kinds of
// approval for the other cases.
//
// A permanent approval appends a table that the list would still lack after the migration:
//
//	proxy_read_maps = $virtual_alias_maps proxy:raft:clients
//
// A temporary approval covers both the old and the new tables while the migration runs, because a Postfix process keeps the tables
// with which it started. It has a parameter of its own, so that it is easy to remove afterwards:
//
//	proxy_read_maps = $virtual_alias_maps $postraft_migration_read_maps
//	postraft_migration_read_maps = proxy:hash:/etc/postfix/virtual proxy:raft:virtual
//
// A service in master.cf can override either list with -o. An observe.Parameter is such an override, or a parameter of main.cf.

// An approvalList is one of the two lists, with the service of proxymap(8) that enforces it.
type approvalList struct {
	param   string // proxy_read_maps or proxy_write_maps
	service string // the name in master.cf, without the type
}

func approvalLists(observed *observe.Settings) []approvalList {
	return []approvalList{
		{param: "proxy_read_maps", service: observed.Value("proxymap_service_name")},
		{param: "proxy_write_maps", service: observed.Value("proxywrite_service_name")},
	}
}

// addApprovals adds a permanent approval for each needed table that proxymap(8) would otherwise deny after the change.
func (c *Change) addApprovals(ctx context.Context, observed *observe.Settings, needed observe.Approvals, config StepsConfig) error {
	for _, list := range approvalLists(observed) {
		tables := needed[list.param]
		if len(tables) == 0 {
			continue
		}
		isApproved, err := c.approvalsAfter(ctx, observed, list, config)
		if err != nil {
			return err
		}
		var denied []string
		for _, table := range slices.Sorted(slices.Values(tables)) {
			if !isApproved(dict.TrimProxy(table)) {
				denied = append(denied, table)
			}
		}
		if len(denied) > 0 {
			c.appendToList(observed, list, denied)
		}
	}
	return nil
}

// approvalsAfter returns a function that reports whether a list approves a table, given as type:name, after the edits so far.
func (c *Change) approvalsAfter(
	ctx context.Context, observed *observe.Settings, list approvalList, config StepsConfig,
) (func(table string) bool, error) {
	overrides := slices.Concat(c.mainCFOverrides(observed), observed.Overrides(list.service))
	mayRead, mayWrite, err := config.Approved(ctx, overrides)
	if err != nil {
		return nil, err
	}
	if list.param == "proxy_write_maps" {
		return mayWrite, nil
	}
	return mayRead, nil
}

// appendToList adds the edit that appends tables to a list: in the override of its service if there is one, and otherwise in main.cf.
func (c *Change) appendToList(observed *observe.Settings, list approvalList, tables []string) {
	parameter := cmp.Or(observed.ByName[unixService(list.service)+"/"+list.param], observed.ByName[list.param])
	if parameter == nil {
		return
	}
	value := strings.TrimSpace(parameter.Raw + " " + strings.Join(tables, " "))

	// This edit goes first, because the approval must be in effect before its tables are used.
	c.Tables = slices.Insert(c.Tables, 0, setOrResetParameter(parameter, value))
	c.undo = append(c.undo, setOrResetParameter(parameter, parameter.Raw))
}

// mainCFOverrides returns the options (name=value) with which postconf(1) sees main.cf as it will be after the change: with the new
// tables, and without temporary approvals.
func (c *Change) mainCFOverrides(observed *observe.Settings) []string {
	var overrides []string
	for param := range observed.TemporaryApprovals {
		overrides = append(overrides, catalog.TemporaryParam(param)+"=")
	}
	for _, edit := range c.Tables {
		parameter := observed.Parameter(edit.Target)
		isInMainCF := parameter.Service == ""
		isApprovalList := slices.Contains(catalog.ApprovalParams(), parameter.Name)
		if isInMainCF && !isApprovalList {
			overrides = append(overrides, edit.Target+"="+edit.Value)
		}
	}
	return overrides
}

// cleanUpEdits returns the edits that remove the temporary approvals that an interrupted migration has left in the files.
func cleanUpEdits(observed *observe.Settings) []Edit {
	var edits []Edit
	for _, cleaned := range observed.WithoutApprovals { // Each parameter already has the value that it should get.
		edits = append(edits, setOrResetParameter(cleaned, cleaned.Raw))
	}
	return edits
}

// temporaryApprovalEdits returns the edits that add temporary approvals to a draft of main.cf and master.cf.
func (d *draft) temporaryApprovalEdits(observed *observe.Settings, temporary observe.Approvals) []Edit {
	var edits []Edit
	for _, param := range slices.Sorted(maps.Keys(temporary)) {
		temporaryParam := catalog.TemporaryParam(param)
		list, isSet := d.main.Value(param)
		if !isSet {
			list = observed.Parameter(param).Default
		}
		edits = append(edits,
			setOrResetParameter(observed.Parameter(param), list+" $"+temporaryParam),
			setOrResetParameter(observe.NewParameter(temporaryParam, ""), strings.Join(temporary[param], " ")))

		// A service that overrides the list does not see the one in main.cf.
		for _, service := range servicesWithApprovals(observed) {
			if override, isSet := d.master.Override(service, param); isSet {
				edits = append(edits, setOrResetParameter(observed.Parameter(service+"/"+param), override+",$"+temporaryParam))
			}
		}
	}
	return edits
}

// servicesWithApprovals returns the name/type of each service that enforces approvals during a migration. Those are the two proxymap
// services, which run postraft's front end, and for each of them Postfix's own proxymap(8), which serves all but the raft tables.
func servicesWithApprovals(observed *observe.Settings) []string {
	var services []string
	for _, name := range observed.ProxymapServices() {
		frontEnd, _ := observed.Service(unixService(name))
		passthrough := cmp.Or(frontEnd.Option("--passthrough"), name+stockSuffix)
		services = append(services, unixService(name), unixService(passthrough))
	}
	return services
}
