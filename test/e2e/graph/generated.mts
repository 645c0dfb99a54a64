// A program that uses nothing but the client which generated.test.mjs generates as api.mts.
import * as api from './api.mjs';

const alice = '8:orgid:a11ce000-6c1f-4f0e-a9be-000000000001';

export interface Outcome {
  version: api.Version;
  seen: api.Presence;
  refusal: api.ErrorResponse;
}

export async function publishAndRead(baseUrl: string): Promise<Outcome> {
  const signIn = async (user: string) => {
    const { access_token: token } = await api.getDevelopmentToken({ user }, { baseUrl });
    return { baseUrl, headers: { Authorization: `Bearer ${token}` } };
  };
  const [asAlice, asBob] = await Promise.all([signIn('alice'), signIn('bob')]);

  const { time } = await api.getTime({}, { baseUrl });
  await api.publish({ rollcallSentAt: time, publishRequest: { source: 'note', note: 'Back at 3' } }, asAlice);
  const session: api.PublishRequest = { source: 'app', key: 'slides', availability: 'DoNotDisturb', activity: 'Presenting' };
  const { version } = await api.publish({ publishRequest: session }, asAlice);
  const { items } = await api.getPresence({ user: [alice] }, asBob);
  const refusal = await api.publish({ publishRequest: { ...session, activity: 'Away' } }, asAlice).catch((err) => err.data);
  return { version, seen: items[0], refusal };
}
