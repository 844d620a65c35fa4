// What the signed-in user may do. This only selects controls; the node checks every request.
import type { Schema } from './api/client';
import { useSession } from './session/state';

const TREATING_ROLES = ['physician', 'radiologist'];

export function useAbilities() {
  const { permissions, user } = useSession().session;
  const may = (permission: Schema['Permission']) => permissions.includes(permission);
  /** An encounter can name this user as its clinician. */
  const isTreating = may('encounters') && user.roles.some(role => TREATING_ROLES.includes(role));
  return { may, isTreating };
}
