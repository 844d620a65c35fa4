// What the signed-in user may do. This only selects controls; the node checks every request.
import type { Schema } from './api/client';
import type { TextKey } from './i18n';
import { useSession } from './session/state';

const TREATING_ROLES = ['physician', 'radiologist'];
const CARE_ROLES = [...TREATING_ROLES, 'technologist', 'nurse'];
const SECURITY_ROLES = ['administrator', 'security-officer'];

export function useAbilities() {
  const { session: { permissions, user }, is_level_3 } = useSession();
  // A session lists `security` only under the level-3 profile.
  const may = (permission: Schema['Permission']) =>
    permission === 'security' && !is_level_3 ? user.roles.some(role => SECURITY_ROLES.includes(role)) : permissions.includes(permission);
  /** An encounter can name this user as its clinician. */
  const isTreating = may('encounters') && user.roles.some(role => TREATING_ROLES.includes(role));
  const isClinician = user.roles.some(role => CARE_ROLES.includes(role));
  return { may, isTreating, isClinician };
}

/** Says where a setting is made. A shared node's Set-up page has no portal, backups or HIS. */
export function useSetupHint(unshared: TextKey): TextKey {
  const { is_shared, is_host } = useSession();
  if (!is_shared) return unshared;
  return is_host ? 'setupAskOperator' : 'setupAskHost';
}
