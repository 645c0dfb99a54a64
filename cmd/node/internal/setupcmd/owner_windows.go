package setupcmd

func ownerOf(string) owner { return owner{} }
