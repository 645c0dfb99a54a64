/** An entry of the directory. */
export interface Person {
  /** The id, as in `Presence.user`. */
  user: string;
  /** The name or mail address by which the request referred to the person. */
  userName?: string;
  /** The name to show. Like all fields it is text from outside: never insert it as HTML. */
  name: string;
  givenName?: string;
  familyName?: string;
  mail?: string;
  title?: string;
  department?: string;
  office?: string;
  phone?: string;
  /** An IANA name such as `Europe/Berlin`, or an offset. */
  timeZone?: string;
  /** Identifies the current photo. Undefined if there is none. */
  photo?: string;
}
