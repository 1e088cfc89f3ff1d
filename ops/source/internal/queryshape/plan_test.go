package queryshape_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/ops/source/internal/queryshape"
)

// describePaths returns a text such as "box(address) zone(id=zone_id)". A table without paths has empty parentheses.
func describePaths(plan queryshape.Plan) string {
	var uses []string
	for _, use := range plan.Uses {
		var paths []string
		for _, path := range use.Paths {
			paths = append(paths, strings.TrimSuffix(path.Column+"="+path.ParentColumn, "="))
		}
		uses = append(uses, use.Table+"("+strings.Join(paths, " ")+")")
	}
	slices.Sort(uses)
	return strings.Join(uses, " ")
}

// TestPlanSQL_Paths ensures that a table has a path only if the query cannot use a row without it.
func TestPlanSQL_Paths(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT 1 FROM box WHERE address IN ('%s', '@%d') AND used BETWEEN 1 AND 2":                 "box(address address)",
		"SELECT 1 FROM box b JOIN mail.zone AS z ON z.id = b.zone_id WHERE b.address = '%s'":        "box(address) zone(id=zone_id)",
		"SELECT 1 FROM box LEFT JOIN zone ON id = zone_id WHERE address = '%s' AND id IS NULL":      "box(address) zone(id=zone_id)",
		"SELECT 1 FROM box WHERE address = '%s' AND EXISTS (SELECT 1 FROM zone WHERE id = zone_id)": "box(address) zone(id=zone_id)",
		"SELECT 1 FROM box WHERE address = '%s' UNION ALL SELECT 1 FROM zone WHERE name = '%d'":     "box(address) zone(name)",
		"SELECT 1 FROM box a JOIN box b USING (zone_id) WHERE a.address = '%s'":                     "box(address) box(zone_id=zone_id)",
		"SELECT 1 FROM box a JOIN box b ON a.used = 1, zone WHERE a.address = '%s'":                 "box() box(address) zone()",
		"SELECT 1 FROM box WHERE CONVERT(address USING utf8mb4) = TRIM('%s')":                       "box(address)",
		"SELECT 1 FROM box WHERE COALESCE(address, login, '') = '%s'":                               "box(address login)",

		"SELECT 1 FROM box WHERE COALESCE(address, 'nobody') = '%s'":                         "box()",
		"SELECT 1 FROM box WHERE address = '%s' XOR used = 1":                                "box()",
		"SELECT 1 FROM box WHERE danish = '%s'":                                              "box()",
		"SELECT 1 FROM box WHERE address = '%s' OR used = 1":                                 "box()",
		"SELECT 1 FROM box WHERE address = '%s' AND used = 1 || used = 2":                    "box()",
		"SELECT 1 FROM box WHERE NOT address = '%s'":                                         "box()",
		"SELECT 1 FROM box WHERE address NOT IN ('%s')":                                      "box()",
		"SELECT 1 FROM box WHERE address IN ('%s', 'default')":                               "box()",
		"SELECT 1 FROM box WHERE address = 'u%u'":                                            "box()",
		"SELECT 1 FROM box WHERE LEFT(address, 3) = '%u'":                                    "box()",
		"SELECT 1 FROM box WHERE used = 1 # AND address = '%s'":                              "box()",
		"SELECT 1 FROM zone LEFT JOIN box ON name = '%d' AND address = '%s'":                 "box(address) zone()",
		"SELECT 1 FROM box RIGHT JOIN zone ON name = '%d'":                                   "box() zone()",
		"SELECT 1 FROM (SELECT address FROM box LIMIT 1) b WHERE address = '%s'":             "box()",
		"SELECT 1 FROM (box JOIN zone ON id = zone_id) WHERE address = '%s'":                 "box() zone()",
		"WITH box AS (SELECT name address FROM zone) SELECT 1 FROM box WHERE address = '%s'": "zone()",
	} {
		if got := describePaths(planOf(queryshape.MySQL{}, query)); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}

// TestPlanSQL_OuterJoin ensures that a condition which NULLs can meet gives no path to a table that an outer join may fill with NULLs. A
// new row of that table displaces them, and so changes the answer for a key that it does not share a word with.
func TestPlanSQL_OuterJoin(t *testing.T) {
	const acceptsNull = " WHERE CONCAT_WS('@', login, name) = '%s'"
	for tables, want := range map[string]string{
		"box JOIN zone ON used < active":       "box(login) zone(name)",
		"box LEFT JOIN zone ON used < active":  "box(login) zone()",
		"box LEFT JOIN zone ON id = zone_id":   "box(login) zone(id=zone_id)",
		"box NATURAL LEFT JOIN zone":           "box(login) zone()",
		"box RIGHT JOIN zone ON used < active": "box() zone()",
	} {
		if got := describePaths(planOf(queryshape.MySQL{}, "SELECT 1 FROM "+tables+acceptsNull)); got != want {
			t.Errorf("%s: got %s, want %s", tables, got, want)
		}
	}
}

// TestPlanSQL_PathThroughSubquery ensures that a subquery gives a path only if each of its values has the key.
func TestPlanSQL_PathThroughSubquery(t *testing.T) {
	for condition, want := range map[string]string{
		"address IN (SELECT CONCAT('%u', '@', id) FROM zone WHERE name = '%d')":     "box(address address) zone(name)",
		"address NOT IN (SELECT CONCAT('%u', '@', id) FROM zone WHERE name = '%d')": "box() zone(name)",
		"address IN (SELECT id FROM zone WHERE name = '%d')":                        "box() zone(name)",
		"address IN (SELECT '%s' FROM zone UNION SELECT 'default')":                 "box() zone()",
		"address IN (SELECT '%s' FROM zone) IS NOT TRUE":                            "box() zone()",
		"'%s' IN (SELECT address FROM zone)":                                        "box() zone()",
	} {
		if got := describePaths(planOf(queryshape.MySQL{}, "SELECT 1 FROM box WHERE address = '%s' OR "+condition)); got != want {
			t.Errorf("%s: got %s, want %s", condition, got, want)
		}
	}
}

// TestPlanSQL_Gate ensures that a query has a gate only if it can find no row for another domain.
func TestPlanSQL_Gate(t *testing.T) {
	for query, hasGate := range map[string]bool{
		"SELECT 1 FROM box, zone WHERE (name = '%d' AND address = CONCAT('%u', '@', id))": true,
		"SELECT 1 FROM box JOIN zone ON LOWER(name) = '%d' WHERE address = '%u'":          true,

		"SELECT 1 FROM box, zone WHERE name = '%d' OR address = '%s'":                       false,
		"SELECT 1 FROM box LEFT JOIN zone ON name = '%d' WHERE address = '%u'":              false,
		"SELECT 1 FROM zone WHERE name = '%d' UNION SELECT 1 FROM box WHERE address = '%u'": false,
		"SELECT IF(COUNT(*) = 0 AND '%u' = 'root', 1, NULL) FROM zone WHERE name = '%d'":    false,
	} {
		if got := planOf(queryshape.MySQL{}, query).Gate; (got != nil) != hasGate {
			t.Errorf("%s: the gate is %v", query, got)
		}
	}
}

// TestPlanSQL_Filters ensures that only the outcome of a condition on one row is read, unless the query needs its columns otherwise.
func TestPlanSQL_Filters(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT 1 FROM box b WHERE address = '%s' AND b.used < b.quota": "CASE WHEN used < quota THEN 1 ELSE 0 END, address",
		"SELECT quota FROM box WHERE address = '%s' AND used < quota":   "CASE WHEN used < quota THEN 1 ELSE 0 END, address, quota",
		"SELECT 1 FROM box WHERE end > NOW() AND address = '%s'":        "CASE WHEN end > NOW() THEN 1 ELSE 0 END, address",
		"SELECT 1 FROM box WHERE address = '%s' AND used / quota < 1":   "address, quota, used",

		"SELECT 1 FROM box WHERE address = '%s' AND (quota = 0 OR quota - used > 0)": "" +
			"CASE WHEN quota = 0 THEN 1 ELSE 0 END, address, quota, used",
		"SELECT 1 FROM box WHERE address = '%s' AND login LIKE others": "address, login, others",
		"SELECT 1 FROM box WHERE address = '%s' AND NOT (end < NOW() - INTERVAL 1 DAY)": "" +
			"CASE WHEN NOT( end < NOW() - INTERVAL 1 DAY) THEN 1 ELSE 0 END, address",
		"SELECT * FROM zone WHERE name = '%s'": "active, id, name",
	} {
		plan := planOf(queryshape.MySQL{}, query)
		got := strings.Join(slices.Sorted(maps.Keys(plan.Uses[0].Columns)), ", ")
		if got != want || plan.IsVolatile {
			t.Errorf("%s: got %s, want %s; volatile: %v", query, got, want, plan.IsVolatile)
		}
	}
}

// TestPlanSQL_UnreadColumns ensures that a plan is volatile if an answer depends on a password, unless a filter shows its effect.
func TestPlanSQL_UnreadColumns(t *testing.T) {
	for query, isVolatile := range map[string]bool{
		"SELECT 1 FROM box WHERE address = '%s' AND relay_pass <> ''":           false,
		"SELECT 1 FROM box WHERE address = '%s' AND LEFT(relay_pass, 1) <> '!'": true,
		"SELECT relay_pass FROM box WHERE address = '%s'":                       true,
	} {
		if plan := planOf(queryshape.MySQL{}, query); plan.IsVolatile != isVolatile || plan.Uses[0].Columns["relay_pass"] != 0 {
			t.Errorf("%s: got %+v", query, plan)
		}
	}
}

// TestPlanSQL_WholeAddresses ensures that a query counts as comparing whole addresses only if it never looks at a local part alone.
func TestPlanSQL_WholeAddresses(t *testing.T) {
	const isRefused = -1
	for condition, otherDomains := range map[string]int{
		"address IN ('%s', '@%d', '%u@%d')":                 0,
		"FIND_IN_SET('%s', others) AND name = '%d'":         0,
		"address = CONCAT('%u', '@', name) AND name = '%d'": 1,

		"login = '%u' AND name = '%d'":                                     isRefused,
		"CONCAT(login, '@', name) = '%s'":                                  isRefused,
		"address = CONCAT('%u', '@', name)":                                isRefused,
		"address = CONCAT('%u', '@', name) AND name = '%s'":                isRefused,
		"address = '%u@example.com'":                                       isRefused,
		"login = SUBSTRING_INDEX('%s', '@', 1)":                            isRefused,
		"SUBSTRING_INDEX(address, '@', -1) = '%s'":                         isRefused,
		"address = CONCAT(SUBSTRING_INDEX('%u', '+', 1), '@%d')":           isRefused,
		"address = '%s' AND EXISTS (SELECT 1 FROM box WHERE login = '%u')": isRefused,
	} {
		got := isRefused
		if found := planOf(queryshape.MySQL{}, "SELECT 1 FROM box, zone WHERE "+condition).WholeAddresses; found != nil {
			got = len(found.OtherDomains)
		}
		if got != otherDomains {
			t.Errorf("%s: got %d, want %d", condition, got, otherDomains)
		}
	}
}
