package presence

import "strings"

const favouritePrefix = "8:favourite:"

// FavouriteKey returns the key of the element that makes u one of a user's favourites. Like [LastSeenKey] it has the form
// of a block of a reserved user, so that nodes of every release store, replicate and erase it. It hides nothing.
func FavouriteKey(u UserID) Key {
	return BlockKey(UserID{Tenant: reservedTenant, MRI: favouritePrefix + u.Tenant.String() + ":" + u.MRI})
}

// FavouriteOf returns the favourite that an entry of a block list stands for. It reports false for other entries.
func FavouriteOf(blocked UserID) (UserID, bool) {
	id, ok := strings.CutPrefix(blocked.MRI, favouritePrefix)
	if !ok || blocked.Tenant != reservedTenant {
		return UserID{}, false
	}
	u, err := ParseTarget(strings.Replace(id, ":", "/", 1), TenantID{})
	return u, err == nil
}

var favouriteKeys = string(BlockKey(UserID{Tenant: reservedTenant, MRI: favouritePrefix}))

// Favourite reports whether k is the key of a favourite. Favourites explain no presence, so the history leaves them out.
func (k Key) Favourite() bool { return strings.HasPrefix(string(k), favouriteKeys) }
