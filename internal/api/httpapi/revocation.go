package httpapi

import "github.com/katakv/katakv"

// refreshUser updates the request's ACL user from the current cluster map, and fails if the user was deleted or may no
// longer use the database. Requests call it after they have waited for their client, which could otherwise keep revoked
// permissions by sending or reading slowly.
func (x *exchange) refreshUser() *katakv.Error {
	record := x.api.config.Backend.Topology().Map.User(x.user.Name())
	switch {
	case record == nil && x.user.Changed() == 0: // the default user has no record until it is changed
	// A different Since means that the user was deleted and created again under the same name.
	case record == nil, record.Since != x.user.Since() && record.Name != katakv.DefaultUser:
		return katakv.Errorf(katakv.CodeAuth, "the user was deleted during this request: authenticate as another one")
	case record.Changed != x.user.Changed():
		x.user = x.user.Recompile(record)
		return x.user.CheckDatabase(x.database)
	}
	return nil
}

// awaitUnpause waits while CLIENT PAUSE holds back an operation. It fails if the user has changed meanwhile, because
// the request was permitted by the old rules. Unless it fails, the caller must call [dispatch.Pauses.Finish].
func (x *exchange) awaitUnpause(writes bool) *katakv.Error {
	pauses, permitted := x.api.config.Pauses, x.user
	waited, err := pauses.Admit(x.r.Context(), x.api.stopped, writes)
	if err != nil || !waited {
		return err
	}
	err = x.refreshUser()
	if err == nil && x.user != permitted {
		err = katakv.Errorf(katakv.CodeTryAgain, "the user was changed during CLIENT PAUSE: retry the request")
	}
	if err != nil {
		pauses.Finish(writes)
	}
	return err
}

// checkScan returns an error unless the user may list keys now.
func (x *exchange) checkScan() *katakv.Error {
	if err := x.refreshUser(); err != nil || x.user.HasFullKeyAccess() || x.user.MayRun("scan") {
		return err
	}
	return katakv.Errorf(katakv.CodeNoPermission, "User %s has no permissions to run the 'scan' command", x.user.Name())
}
