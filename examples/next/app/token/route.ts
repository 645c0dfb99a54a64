import { server } from '../settings';

// A real app returns the access token of the request's session here. A node in development mode issues one to anybody.
export async function GET(): Promise<Response> {
  const answer = await fetch(`${server}/dev/token?user=alice`, { cache: 'no-store' });
  if (!answer.ok) return new Response('the node issued no token', { status: 502 });
  const { access_token: token } = (await answer.json()) as { access_token: string };
  return new Response(token, { headers: { 'Cache-Control': 'no-store' } });
}
