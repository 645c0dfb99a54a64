package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"rollcall/actors"
	"rollcall/cluster/topology"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/internal/limit"
	"rollcall/internal/parse"
	"rollcall/internal/pause"
	"rollcall/messages"
	"rollcall/persistence/table/policy"
	"rollcall/presence"
	"rollcall/presence/policysetting"
	"rollcall/presence/restriction"
)

// policyJSON is the JSON form of a tenant's policy. In a PUT, omitted fields are those of the default policy, unless
// that would reveal more, and the version is no condition.
type policyJSON struct {
	Version        string     `json:"version"`
	Org            string     `json:"org"`
	Federation     string     `json:"federation"`
	Tenants        []string   `json:"tenants"`
	PrivacyMode    bool       `json:"privacyMode"`
	LastSeen       bool       `json:"lastSeen"`
	OptIn          bool       `json:"optIn"`
	MutualHiding   bool       `json:"mutualHiding"`
	WithoutDevice  bool       `json:"withoutDevice"`
	IdleAfter      string     `json:"idleAfter"`
	AwayAfter      string     `json:"awayAfter"`
	Grace          string     `json:"grace"`
	ChangeInterval string     `json:"changeInterval"`
	History        string     `json:"history"`
	Background     string     `json:"background,omitempty"`
	Quotas         quotasJSON `json:"quotas"`
}

type quotasJSON struct {
	Endpoints              int `json:"endpoints"`
	WatchesPerEndpoint     int `json:"watchesPerEndpoint"`
	Watchers               int `json:"watchers"`
	CoalesceAt             int `json:"coalesceAt"`
	DevicePublishPerMinute int `json:"devicePublishPerMinute"`
	DevicePublishBurst     int `json:"devicePublishBurst"`
	UserPublishPerMinute   int `json:"userPublishPerMinute"`
	UserPublishBurst       int `json:"userPublishBurst"`
	TenantPublishPerUser   int `json:"tenantPublishPerUser"`
	TargetsPerHour         int `json:"targetsPerHour"`
	TargetsPerDay          int `json:"targetsPerDay"`
}

// field returns the field of j that holds a setting.
func (j *policyJSON) field(s policysetting.Setting) reflect.Value {
	return reflect.ValueOf(j).Elem().FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, s.Name) })
}

func fromPolicy(p *presence.Policy) policyJSON {
	j := policyJSON{Version: p.Version.String()}
	for _, s := range policysetting.All {
		j.field(s).Set(reflect.ValueOf(formatSetting(s, p)))
	}
	return j
}

// draftOf returns p in the form over which a request is decoded. A federation that the request does not name stays unchosen.
func draftOf(p *presence.Policy) policyJSON {
	j := fromPolicy(p)
	j.Federation = p.Federation.String()
	return j
}

func formatSetting(s policysetting.Setting, p *presence.Policy) any {
	switch v := s.Field(p).(type) {
	case *string:
		return *v
	case *time.Duration:
		return presence.FormatDuration(*v)
	case *presence.Federation:
		if *v == presence.Unchosen { // it shows the tenant to the same viewers, and clients know no fourth mode
			v = new(presence.AllowList)
		}
		return lowerFirst(v.String())
	case *[]presence.TenantID:
		list := []string{}
		for _, t := range *v {
			list = append(list, t.String())
		}
		return list
	case *presence.Quotas:
		return quotasJSON{
			v.Endpoints, v.WatchesPerEndpoint, v.Watchers, v.CoalesceAt, v.DevicePublish.PerMinute, v.DevicePublish.Burst,
			v.UserPublish.PerMinute, v.UserPublish.Burst, v.TenantPublishPerUser, v.TargetsHour, v.TargetsDay,
		}
	}
	return s.On(p)
}

func lowerFirst(s string) string { return strings.ToLower(s[:1]) + s[1:] }

// policy converts j to the policy of tenant t. An error names the invalid field. The tenant's actor checks the ranges
// of the values later.
func (j *policyJSON) policy(t presence.TenantID) (presence.Policy, error) {
	p := presence.Policy{Tenant: t}
	for _, s := range policysetting.All {
		if err := parseSetting(s, &p, j.field(s)); err != nil {
			return p, err
		}
	}
	if p.Federation == presence.Unchosen && len(p.List) > 0 { // the request has only added to what it was shown as an allow list
		p.Federation = presence.AllowList
	}
	return p, nil
}

func parseSetting(s policysetting.Setting, p *presence.Policy, given reflect.Value) (err error) {
	switch v := s.Field(p).(type) {
	case *string:
		*v = given.String()
	case *bool:
		*v = given.Bool()
	case *policysetting.Negated:
		*v = policysetting.Negated(!given.Bool())
	case *time.Duration:
		if *v, err = parse.Duration(given.String()); err != nil {
			return messages.ErrBadDuration.With(s.Name + " must be an ISO 8601 duration, as PT5M")
		}
	case *presence.Federation:
		if *v, err = presence.ParseFederation(given.String()); err != nil {
			return messages.ErrBadRequest.With(s.Name + " must be open, allowList or blockList")
		}
	case *[]presence.TenantID:
		for _, name := range parse.List(given.Interface().([]string)...) {
			other, err := presence.ParseTenant(name)
			if err != nil {
				return messages.ErrBadID.With(s.Name + " must be a list of tenant UUIDs")
			}
			*v = append(*v, other)
		}
	case *presence.Quotas:
		q := given.Interface().(quotasJSON)
		*v = presence.Quotas{
			Endpoints: q.Endpoints, WatchesPerEndpoint: q.WatchesPerEndpoint, Watchers: q.Watchers, CoalesceAt: q.CoalesceAt,
			DevicePublish:        presence.Rate{PerMinute: q.DevicePublishPerMinute, Burst: q.DevicePublishBurst},
			UserPublish:          presence.Rate{PerMinute: q.UserPublishPerMinute, Burst: q.UserPublishBurst},
			TenantPublishPerUser: q.TenantPublishPerUser, TargetsHour: q.TargetsPerHour, TargetsDay: q.TargetsPerDay,
		}
	}
	return nil
}

// adminRate limits the policy requests that one node accepts.
var adminRate = limit.Rate{Count: 10, Per: time.Second, Burst: 10}

// policies serves /admin/v1/tenants/{id}/policy.
type policies struct {
	front *front.Front

	mu   sync.Mutex
	rate limit.Bucket
}

func (a *policies) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p, err := a.serve(w, r)
	if err != nil {
		front.WriteError(w, a.front.Actor(err))
		return
	}
	answer := fromPolicy(&p)
	data := a.front.Actors.Data
	if data.Table.Older(topology.BackgroundProtocol) != "" && p.Background == data.Policies.Default().Background {
		answer.Background = "" // that member refuses a PUT that has the field
	}
	w.Header().Set("ETag", `"`+p.Version.String()+`"`)
	front.WriteJSON(w, http.StatusOK, answer)
}

func (a *policies) serve(w http.ResponseWriter, r *http.Request) (none presence.Policy, err error) {
	id, tenant, err := a.admit(r)
	if err == nil {
		err = a.take()
	}
	if err != nil {
		return none, err
	}
	ignored, _ := front.IgnoredParts(r, front.WarnedBody) // the route reads no parameters, so a malformed query does not matter
	front.ReportIgnored(w, ignored...)
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		return a.front.Actors.KnownPolicy(tenant)
	case http.MethodPut:
	default:
		w.Header().Set("Allow", "GET, HEAD, PUT")
		return none, front.ErrMethod
	}
	body, err := front.ReadBody(w, r)
	if err != nil {
		return none, err
	}
	p := a.front.Actors.Data.Policies.Default()
	p.Version = 0
	j := draftOf(&p)
	if err := front.DecodeStrict(body, &j); err != nil {
		return none, err
	}
	if j.Version != p.Version.String() { // only If-Match makes a write conditional
		front.ReportIgnored(w, "version")
	}
	if p, err = j.policy(tenant); err != nil {
		return none, err
	}
	if p, err = a.set(r, p, namesIn(body)); err != nil {
		return none, err
	}
	audit(a.front.Log, r, "policy set", "tenant", tenant.String(), "by", id.App, "version", p.Version.String(),
		"id", w.Header().Get("request-id"))
	return p, nil
}

func (a *policies) take() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if ok, wait := a.rate.Take(a.front.Now(), adminRate); !ok {
		return front.ErrRate.After(wait)
	}
	return nil
}

// admit returns the caller and the tenant in the path. It fails unless the caller is an administrator of that tenant.
func (a *policies) admit(r *http.Request) (*auth.Identity, presence.TenantID, error) {
	name, ok := strings.CutSuffix(strings.TrimPrefix(r.URL.Path, "/admin/v1/tenants/"), "/policy")
	id, err := a.front.Authenticate(r)
	if err == nil {
		err = front.Require(id, auth.PolicyWrite)
	}
	if err != nil {
		return nil, presence.TenantID{}, err
	}
	if !ok || strings.Contains(name, "/") {
		return nil, presence.TenantID{}, front.ErrNotFound
	}
	if own, found := a.front.Verifier.FindTenant(name); found && name != "" && own == id.Tenant {
		return id, own, nil
	}
	tenant, err := presence.ParseTenant(name)
	if err != nil { // another tenant's name gets the same error as an unknown name
		err = messages.ErrBadID.With("the path must have the GUID or the name of the token's tenant")
	} else if tenant != id.Tenant {
		err = messages.ErrForbidden.With("the token is another tenant's")
	}
	return id, tenant, err
}

// set stores p, unless it would reveal more through a setting that the request does not name. Only the named settings and
// those that change count as written, so that the others undo no change beyond a partition.
func (a *policies) set(r *http.Request, p presence.Policy, named restriction.Names) (presence.Policy, error) {
	tags := strings.Join(r.Header.Values("If-Match"), ",")
	if versions, anyVersion := parseTags(tags); tags != "" && !anyVersion {
		return a.setIf(r.Context(), p, named, versions)
	}
	if slices.Contains(named, "version") { // the caller has read the policy
		stored, err := a.front.Actors.KnownPolicy(p.Tenant)
		if err == nil {
			p, err = a.writtenBack(stored, p)
		}
		if err != nil {
			return p, err
		}
	}
	ctx := policy.NewContext(r.Context(), named)
	if named.Complete() {
		return a.front.Actors.SetPolicy(ctx, p)
	}
	written, err := updatePolicy(ctx, a.front.Actors, p.Tenant, func(stored presence.Policy) (presence.Policy, error) {
		return p, checkOmissions(stored, p, named)
	})
	if errors.Is(err, actors.ErrPolicyVersion) { // the request has no condition, so it can simply be repeated
		return written, messages.ErrOverloaded.With("this node does not have the tenant's latest policy yet, try again")
	}
	return written, err
}

// setIf is like set, provided that the stored policy has one of the versions. The request repeats what it has read, so only the
// settings that change count as written.
func (a *policies) setIf(ctx context.Context, p presence.Policy, named restriction.Names, versions []presence.Version) (presence.Policy, error) {
	stored, err := a.front.Actors.KnownPolicy(p.Tenant)
	for try := 1; err == nil && !named.Complete() && len(versions) > 0 && stored.Version < slices.Max(versions); try++ {
		// The caller has read a policy that has not reached this node yet.
		if try == policyTries || pause.For(ctx, policyWait) != nil {
			return p, actors.ErrPolicyVersion
		}
		stored, err = a.front.Actors.KnownPolicy(p.Tenant)
	}
	if err == nil {
		p, err = a.writtenBack(stored, p)
	}
	if err != nil {
		return p, err
	}
	if err := checkOmissions(stored, p, named); err != nil {
		if !slices.Contains(versions, stored.Version) {
			return p, actors.ErrPolicyVersion
		}
		return p, err
	}
	return a.front.Actors.SetPolicyIf(policy.NewContext(ctx, nil), p, versions)
}

// writtenBack returns what p means if the caller has read it first. Repeating what a node shows for an unchosen federation
// chooses nothing.
func (a *policies) writtenBack(stored, p presence.Policy) (presence.Policy, error) {
	if stored.Federation != presence.Unchosen || len(p.List) > 0 {
		return p, nil
	}
	if p.Federation == presence.Open { // a member of 1.1.0 shows it so, and only the caller knows whether it is meant
		return p, a.front.Actors.Data.Table.Require(topology.RestrictionsProtocol, "shows this tenant as open although nobody has opened it")
	}
	if p.Federation == presence.AllowList {
		p.Federation = presence.Unchosen
	}
	return p, nil
}

func checkOmissions(stored, proposed presence.Policy, named restriction.Names) error {
	missing := restriction.Unnamed(stored, proposed, named)
	if len(missing) == 0 {
		return nil
	}
	return messages.ErrBadRequest.With("nothing was changed: the request leaves out " + strings.Join(missing, ", ") +
		", and the default would reveal more than the stored value. Send each with the value that it is to have")
}

// parseTags returns the versions in an If-Match header, and reports whether it contains "*". It accepts weak tags,
// because a compressing proxy makes tags weak although they still identify one version.
func parseTags(tags string) (versions []presence.Version, anyVersion bool) {
	for tag := range strings.SplitSeq(tags, ",") {
		tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/")
		if tag == "*" {
			return nil, true
		}
		if v, err := presence.ParseVersion(strings.Trim(tag, `"`)); err == nil {
			versions = append(versions, v)
		}
	}
	return versions, false
}

// changedPolicy returns p with the given settings applied. settings is either JSON, as in a PUT, or a list of
// name=value pairs.
func changedPolicy(p presence.Policy, settings string) (presence.Policy, error) {
	j := draftOf(&p)
	err := front.DecodeStrict(settingsJSON(settings), &j)
	if err == nil {
		p, err = j.policy(p.Tenant)
	}
	if err == nil {
		err = p.Check()
	}
	if err != nil {
		return p, messages.ErrBadRequest.With(strings.TrimSuffix(err.Error(), ": "+presence.ErrPolicy.Error()))
	}
	return p, nil
}

func settingsJSON(settings string) []byte {
	if strings.HasPrefix(settings, "{") {
		return []byte(settings)
	}
	body, _ := json.Marshal(settingsFields(settings)) // cannot fail
	return body
}

// namesIn returns the fields to which a policy in JSON gives a value, and those of its quotas. It leaves it to the decoder to
// report what is wrong.
func namesIn(body []byte) (names restriction.Names) {
	var fields map[string]any
	_ = json.Unmarshal(body, &fields)
	for name, value := range fields {
		if value != nil || strings.EqualFold(name, "tenants") { // for a list, null is the empty one
			names = append(names, name)
		}
		quotas, _ := value.(map[string]any)
		for quota, limit := range quotas {
			if limit != nil {
				names = append(names, name+"."+quota)
			}
		}
	}
	return names
}

// ParseDefaults parses the settings of the default policy, which have the syntax of a change of one tenant's.
func ParseDefaults(settings string) (policy.Defaults, error) {
	p, err := changedPolicy(presence.DefaultPolicy(presence.TenantID{1}), settings) // a valid policy needs some tenant
	if err != nil {
		return policy.Defaults{}, errors.New(messages.ErrorOf(err).Text)
	}
	return policy.Defaults{Policy: p, Names: namesIn(settingsJSON(settings))}, nil
}

// supposedPolicy is changedPolicy for a hypothetical change in an explanation.
func supposedPolicy(p presence.Policy, settings string) (presence.Policy, error) {
	p, err := changedPolicy(p, settings)
	if err != nil {
		return p, messages.ErrBadRequest.With("if: policy: " + err.Error())
	}
	return p, nil
}

// showPolicy serves GET /admin/v1/policy. The tenant * stands for the default policy.
func showPolicy(q *query) (policyJSON, error) {
	if isWildcard(q.text("tenant")) {
		p := q.api.actors.Data.Policies.Default()
		return fromPolicy(&p), cmp.Or(q.check(), q.api.actors.Ready())
	}
	tenant := q.tenant()
	if err := q.check(); err != nil {
		return policyJSON{}, err
	}
	p, err := q.api.actors.KnownPolicy(tenant)
	return fromPolicy(&p), err
}

// If another change of the policy comes first, updatePolicy waits for it to reach this node and tries again.
const (
	policyTries = 10
	policyWait  = 200 * time.Millisecond
)

// changePolicy serves PATCH /admin/v1/policy. It changes the named settings and keeps all others.
func changePolicy(q *query) (policyJSON, error) {
	tenant, settings := q.tenant(), q.text("set")
	if err := q.check("set"); err != nil {
		return policyJSON{}, err
	}
	ctx := policy.NewContext(q.request.Context(), namesIn(settingsJSON(settings)))
	p, err := updatePolicy(ctx, q.api.actors, tenant, func(stored presence.Policy) (presence.Policy, error) {
		return changedPolicy(stored, settings)
	})
	if err == nil {
		q.audit("policy set", "tenant", tenant.String(), "version", p.Version.String())
	}
	return fromPolicy(&p), err
}

// updatePolicy stores the policy that derive returns for the stored one, provided that no other change comes in between.
func updatePolicy(ctx context.Context, s *actors.System, t presence.TenantID, derive func(presence.Policy) (presence.Policy, error)) (presence.Policy, error) {
	for try := 1; ; try++ {
		p, err := s.KnownPolicy(t)
		version := p.Version
		if err == nil {
			p, err = derive(p)
		}
		if err == nil {
			p, err = s.SetPolicyIf(ctx, p, []presence.Version{version})
		}
		if !errors.Is(err, actors.ErrPolicyVersion) || try == policyTries || pause.For(ctx, policyWait) != nil {
			return p, err
		}
	}
}

// settingName matches the "name=" that starts a setting. Settings cannot be split at spaces or commas, because values
// may contain them.
var settingName = regexp.MustCompile(`[ ,;]*((?:quotas\.)?[A-Za-z]+) ?= ?`)

func settingsFields(settings string) map[string]any {
	fields, quotas := map[string]any{}, map[string]any{}
	for setting := range strings.SplitSeq(strings.TrimSpace(settingName.ReplaceAllString(settings, "\n$1=")), "\n") {
		name, value, hasValue := strings.Cut(setting, "=")
		switch quota, isQuota := strings.CutPrefix(name, "quotas."); {
		case setting == "":
		case isQuota:
			quotas[quota], fields["quotas"] = value, quotas
		case strings.EqualFold(name, "tenants"):
			fields[name] = parse.List(value)
		case !hasValue:
			fields[name] = true
		default:
			fields[name] = value
		}
	}
	return fields
}
