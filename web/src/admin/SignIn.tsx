// The form that asks for an admin token. After a reload it signs in with the token that the tab has kept.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Refusal, savedToken, signIn } from './api.js';
import { Problem } from './parts.js';

const UNKNOWN = 'This is not one of the node’s admin tokens.';

/** A node in development mode needs no token from a browser on its own machine. */
const onLoopback = /^(localhost|127(\.\d+){3}|\[::1\])$/.test(location.hostname);

function describe(error: Error): string {
  if (!(error instanceof Refusal)) return error.message;
  return error.status === 401 ? UNKNOWN : error.message;
}

export function SignIn({ ended }: { ended?: string }) {
  const [text, setText] = useState(savedToken);
  const [problem, setProblem] = useState(ended);
  const field = useRef<HTMLInputElement>(null);
  const submit = () => {
    const token = text.trim().split(/\s+/).at(-1)!; // people paste the whole line of the token file
    const sendable = /^[!-~]+$/.test(token);
    setProblem(sendable ? undefined : UNKNOWN);
    if (sendable) signIn(token).catch((error: Error) => setProblem(describe(error)));
  };
  useLayoutEffect(() => {
    document.title = 'Rollcall admin';
    field.current!.focus();
    if (text) submit();
    else if (onLoopback) signIn('').catch(() => {}); // the form stays
  }, []);
  return (
    <main class="notice">
      <img src="assets/icon.svg" alt="" width="56" height="56" />
      <h1>Rollcall admin</h1>
      <p class="muted">Manage your organisation, and see whether Rollcall is well.</p>
      <form class="card panel" onSubmit={(event) => (event.preventDefault(), submit())}>
        <label>
          <span class="label">Admin token</span>
          <input ref={field} type="password" required autocomplete="off" aria-describedby="token-hint" value={text} onInput={(event) => setText(event.currentTarget.value)} />
        </label>
        <p class="muted small" id="token-hint">“rollcall setup” shows the token at its end, and saves it in the node’s admin-token-file. Here it is kept in this tab only.</p>
        {!isSecureContext && <p class="stale">This connection is not encrypted, so others on the network can read the token.</p>}
        {problem && <Problem>{problem}</Problem>}
        <button class="primary">Sign in</button>
      </form>
    </main>
  );
}
